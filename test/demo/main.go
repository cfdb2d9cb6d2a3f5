// Command demo runs a temporary cluster of three servers with sample jobs, for `make demo`.
package main

import (
	"context"
	"flag"
	"fmt"
	"os"
	"os/exec"
	"os/signal"
	"path/filepath"
	"strings"
	"syscall"
	"time"

	"dlm/client"
	"dlm/test/kit/rig"
)

func main() {
	bin := flag.String("bin", "bin", "directory with the programs server and dlm")
	flag.Parse()
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM, syscall.SIGHUP)
	defer stop()
	if err := run(ctx, *bin); err != nil && ctx.Err() == nil {
		fmt.Fprintln(os.Stderr, "demo:", err)
		os.Exit(1)
	}
}

const greeting = `The web page is at http://%s/

Three servers run sample jobs. In another terminal, join a queue or kill a member:

  export DLM_SERVER=%s
  %s lock db/migrations -- echo my turn
  kill -9 %d

Ctrl-C stops the servers and deletes their data.
`

func run(ctx context.Context, bin string) error {
	dir, err := os.MkdirTemp("", "dlm-demo-")
	if err != nil {
		return err
	}
	defer os.RemoveAll(dir)
	cluster, err := rig.NewCluster(filepath.Join(bin, "server"), dir, 3)
	if err != nil {
		return err
	}
	defer cluster.Close()
	commands, err := start(ctx, cluster)
	if err != nil {
		return err
	}
	c, err := client.Dial(cluster.Addresses[0], client.WithServers(cluster.Addresses[1:]...))
	if err != nil {
		return err
	}
	defer c.Close()
	if err := startFleet(ctx, cluster.Addresses); err != nil {
		return err
	}
	if err := startJobs(ctx, c); err != nil {
		return err
	}
	servers := strings.Join(cluster.Addresses, ",")
	fmt.Printf(greeting, cluster.Addresses[1], servers, filepath.Join(bin, "dlm"), commands[0].Process.Pid)
	<-ctx.Done()
	return nil
}

// start names the members, and waits until they are healthy.
func start(ctx context.Context, cluster *rig.Cluster) (commands []*exec.Cmd, err error) {
	for member := range cluster.Addresses {
		cmd := cluster.Command(member)
		cmd.Args = append(cmd.Args, "--name", fmt.Sprint("dlm-", member+1))
		cmd.Env = []string{} // the user's settings are meant for a real server
		commands = append(commands, cmd)
	}
	cluster.Command = func(member int) *exec.Cmd { return commands[member] }
	if err := cluster.StartAll(); err != nil {
		return nil, err
	}
	ctx, cancel := context.WithTimeout(ctx, 2*time.Minute)
	defer cancel()
	_, err = cluster.WaitHealthy(ctx)
	return commands, err
}
