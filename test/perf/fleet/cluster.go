package main

import (
	"context"
	"os/exec"
	"path/filepath"
	"strings"
	"time"

	"dlm/client"
	"dlm/internal/certs"
	"dlm/test/kit/rig"
)

// cluster is three server processes, and what their clients need to connect.
type cluster struct {
	*rig.Cluster
	dir     string
	options []client.Option
}

func newCluster(s settings, dir string) (*cluster, error) {
	members, err := rig.NewCluster(s.server, dir, 3)
	c := &cluster{Cluster: members, dir: dir}
	if err != nil || !s.tls {
		return c, err
	}
	if _, err := certs.CreateCA(dir, "fleet", time.Hour); err != nil {
		return nil, err
	}
	for _, r := range []certs.Request{{Name: "server", Hosts: []string{"localhost"}}, {Name: "client"}} {
		r.Lifetime = time.Hour
		if _, _, err := certs.Issue(dir, r); err != nil {
			return nil, err
		}
	}
	plain, own := members.Command, certificates(dir, "server")
	members.Command = func(member int) *exec.Cmd {
		cmd := plain(member)
		cmd.Args = append(cmd.Args, "--tls-cert", own.Cert, "--tls-key", own.Key, "--tls-client-ca", own.CA)
		return cmd
	}
	theirs := certificates(dir, "client")
	c.options = []client.Option{client.WithTLS(theirs.CA, theirs.Cert, theirs.Key)}
	return c, nil
}

func certificates(dir, name string) certs.Files {
	return certs.Files{CA: filepath.Join(dir, "ca.crt"), Cert: filepath.Join(dir, name+".crt"), Key: filepath.Join(dir, name+".key")}
}

// dial returns a client that is given all three addresses.
func (c *cluster) dial() (*client.Client, error) {
	return client.Dial(strings.Join(c.Addresses, ","), c.options...)
}

// leader waits until all members are healthy voters, and returns the leader's number.
func (c *cluster) leader(ctx context.Context) (int, error) {
	ctx, cancel := context.WithTimeout(ctx, time.Minute)
	defer cancel()
	watcher, err := c.dial()
	if err != nil {
		return 0, err
	}
	defer watcher.Leave()
	return rig.WaitHealthy(ctx, watcher, c.Addresses)
}
