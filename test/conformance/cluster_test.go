package conformance

import (
	"context"
	"errors"
	"os/exec"
	"strings"

	"dlm/client"
	"dlm/test/kit/rig"
)

// cluster is server processes, and the runner's own connection to them.
type cluster struct {
	*rig.Cluster
	admin *client.Client
}

// clusterSpec describes a cluster. The options are those of the runner's client.
type clusterSpec struct {
	program  string
	programs []string // instead of program: one for each member, read when it starts
	size     int
	flags    []string // read when a member starts
	options  []client.Option
}

// start returns a cluster whose members are all healthy voters.
func (spec clusterSpec) start(ctx context.Context, dir string) (*cluster, error) {
	addresses, err := rig.FreeAddresses(spec.size)
	if err != nil {
		return nil, err
	}
	c := &cluster{Cluster: &rig.Cluster{Addresses: addresses, Command: func(member int) *exec.Cmd {
		program := spec.program
		if spec.programs != nil {
			program = spec.programs[member]
		}
		cmd := exec.Command(program, append(rig.MemberArgs(rig.MemberDir(dir, member), addresses, member), spec.flags...)...)
		cmd.Env = cleanEnvironment()
		return cmd
	}}}
	if c.admin, err = client.Dial(strings.Join(addresses, ","), spec.options...); err != nil {
		return nil, err
	}
	ctx, cancel := context.WithTimeout(ctx, 2*patience)
	defer cancel()
	for member := 0; member < spec.size && err == nil; member++ {
		if err = c.Start(member); err == nil && member == 0 {
			err = c.Bootstrap(ctx, spec.options...)
		}
		if err == nil {
			_, err = c.Server(member).Ready(ctx)
		}
	}
	if err == nil {
		_, err = c.leader(ctx)
	}
	if err != nil {
		err = errors.Join(err, c.Check())
		c.close()
		return nil, err
	}
	return c, nil
}

// leader waits until all members are healthy.
func (c *cluster) leader(ctx context.Context) (int, error) {
	return rig.WaitHealthy(ctx, c.admin, c.Addresses)
}

func (c *cluster) close() {
	c.admin.Leave()
	c.Close()
}

// ownCluster replaces the shared cluster for the rest of the run.
func (r *run) ownCluster(spec clusterSpec) {
	c, err := spec.start(r.ctx, r.tempDir())
	r.must(harness, err)
	r.onExit(c.close)
	r.cluster = c
}
