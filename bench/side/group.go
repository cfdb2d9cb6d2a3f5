package side

import (
	"context"
	"path/filepath"
	"strings"

	"dlm/client"
	"dlm/test/kit/rig"
)

// Members is how many servers a group has.
const Members = 3

// Together starts several commands as one process, whose end is theirs.
func Together(commands ...Command) Command {
	var script strings.Builder
	for _, c := range commands {
		for _, word := range append([]string{c.Path}, c.Args...) {
			script.WriteString("'" + strings.ReplaceAll(word, "'", `'\''`) + "' ")
		}
		script.WriteString("& all=\"$all $!\"\n")
	}
	script.WriteString("trap 'kill $all' TERM\nwait\nwait\n") // the signal ends the first wait
	return Command{Path: "/bin/sh", Args: []string{"-c", script.String()}}
}

// Group is three of our servers that keep the same log. secure may be nil.
func Group(bin string, secure *rig.MutualTLS) Peer {
	s := *DLM(bin)
	server := filepath.Join(bin, "server")
	s.Name, s.Setup, s.Ports = "dlm-three", "three of them: the others with `--join`", Members
	var addresses []string // of the cluster that was started last
	s.Start = func(dir string, ports []int) Command {
		addresses = nil
		for _, port := range ports {
			addresses = append(addresses, local(port))
		}
		var all []Command
		for i := range Members {
			args := append(rig.MemberArgs(rig.MemberDir(dir, i), addresses, i), secure.ServerArgs()...)
			all = append(all, Command{Path: server, Args: append(args, "--log-level", "warn")})
		}
		return Together(all...)
	}
	return Peer{
		Name: "dlm-three", Title: "dlm, three members", How: "as dlm; two of three members have each lock on the disk",
		Service: &s, Only: []string{"pairs-1", "pairs-64", "pairs-1024", "clients-64"},
		Dial: func(ctx context.Context, _ string, use Use) (Client, error) {
			return dialGroup(ctx, addresses, use, secure.ClientOptions())
		},
	}
}

// dialGroup waits until all vote, and names all of them to the client.
func dialGroup(ctx context.Context, addresses []string, use Use, options []client.Option) (Client, error) {
	ctx, cancel := context.WithTimeout(ctx, patience)
	defer cancel()
	if err := rig.Bootstrap(ctx, addresses[0], options...); err != nil {
		return nil, err
	}
	c, err := client.Dial(addresses[0], options...)
	if err != nil {
		return nil, err
	}
	defer c.Close()
	if _, err := rig.WaitHealthy(ctx, c, addresses); err != nil {
		return nil, err
	}
	return dialLibraryWith(ctx, strings.Join(addresses, ","), use, options)
}
