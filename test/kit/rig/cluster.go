package rig

import (
	"context"
	"errors"
	"fmt"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"time"

	"dlm/client"
)

// Cluster starts, stops and watches the server processes of one cluster. Members are numbered
// from 0. It is not safe for concurrent use.
type Cluster struct {
	// Addresses has the advertised address of each member. Only Bootstrap and WaitHealthy need it.
	Addresses []string
	// Command returns the command that starts or restarts a member.
	Command func(member int) *exec.Cmd

	running map[int]*Server
	watcher *client.Client // dialled by the first WaitHealthy
}

// NewCluster prepares a cluster on free loopback ports, with its data below dir. It starts nothing.
func NewCluster(program, dir string, size int) (*Cluster, error) {
	addresses, err := FreeAddresses(size)
	if err != nil {
		return nil, err
	}
	return &Cluster{Addresses: addresses, Command: func(member int) *exec.Cmd {
		return exec.Command(program, MemberArgs(MemberDir(dir, member), addresses, member)...)
	}}, nil
}

// MemberDir returns a member's directory below dir.
func MemberDir(dir string, member int) string { return filepath.Join(dir, strconv.Itoa(member+1)) }

// MemberArgs returns a member's flags. The others join member 0, which may need [Bootstrap].
func MemberArgs(data string, addresses []string, member int) []string {
	args := []string{"--data", data, "--listen", addresses[member], "--log-format", "json"}
	if member > 0 {
		args = append(args, "--join", strings.Join(addresses, ","))
	}
	return args
}

// Start starts those of the members that are down. It does not wait for them to serve.
func (c *Cluster) Start(members ...int) error {
	if c.running == nil {
		c.running = map[int]*Server{}
	}
	for _, member := range members {
		if c.running[member] != nil {
			continue
		}
		s, err := Start(c.Command(member))
		if err != nil {
			return err
		}
		c.running[member] = s
	}
	return nil
}

// StartAll starts a member for each address.
func (c *Cluster) StartAll() error {
	for member := range c.Addresses {
		if err := c.Start(member); err != nil {
			return err
		}
	}
	return nil
}

// Server returns a member's process, or nil if the member is down.
func (c *Cluster) Server(member int) *Server { return c.running[member] }

// Stop shuts a running member down gracefully.
func (c *Cluster) Stop(member int) error {
	defer delete(c.running, member)
	return c.running[member].Stop()
}

// Kill ends a member with SIGKILL, unless it is down. It fails if the process had already exited.
func (c *Cluster) Kill(member int) error {
	defer delete(c.running, member)
	if s := c.running[member]; s != nil && !s.Kill() {
		return exitedError(member, s)
	}
	return nil
}

// Signal sends a signal to a running member. If the signal ends the process, call Wait next.
func (c *Cluster) Signal(member int, sig syscall.Signal) error {
	return c.running[member].cmd.Process.Signal(sig)
}

// Wait waits for a member's process to exit. The member is then down.
func (c *Cluster) Wait(ctx context.Context, member int) error {
	select {
	case <-c.running[member].exited:
		delete(c.running, member)
		return nil
	case <-ctx.Done():
		return fmt.Errorf("member %d did not exit: %w", member+1, context.Cause(ctx))
	}
}

// Check fails if a member has exited without being told to.
func (c *Cluster) Check() error {
	for member, s := range c.running {
		if s.Ended() {
			return exitedError(member, s)
		}
	}
	return nil
}

func exitedError(member int, s *Server) error {
	return fmt.Errorf("member %d exited by itself:\n%s", member+1, s.Log())
}

// WaitHealthy waits until every address is a healthy voter, and returns the leader's number. It
// gives up when a member exits. Its error includes the members' logs.
func (c *Cluster) WaitHealthy(ctx context.Context) (leader int, err error) {
	if c.watcher == nil {
		if c.watcher, err = client.Dial(strings.Join(c.Addresses, ",")); err != nil {
			return 0, err
		}
	}
	leader, err = waitHealthy(ctx, c.watcher, c.Addresses, c.Check)
	if err != nil {
		for member := range c.Addresses {
			if s := c.running[member]; s != nil && !s.Ended() {
				err = fmt.Errorf("%w\nmember %d:\n%s", err, member+1, s.Log())
			}
		}
	}
	return leader, err
}

// Close kills the members that still run.
func (c *Cluster) Close() {
	if c.watcher != nil {
		c.watcher.Leave()
	}
	for member := range c.running {
		_ = c.Kill(member)
	}
}

// WaitHealthy waits until the cluster that c talks to consists of one healthy voter for each
// address, and returns the index of the leader's address.
func WaitHealthy(ctx context.Context, c *client.Client, addresses []string) (leader int, err error) {
	return waitHealthy(ctx, c, addresses, func() error { return nil })
}

func waitHealthy(ctx context.Context, c *client.Client, addresses []string, check func() error) (int, error) {
	var last []client.MemberInfo
	for {
		if err := check(); err != nil {
			return 0, err
		}
		members, err := c.Members(ctx)
		if err == nil {
			if leader := healthyLeader(members, addresses); leader >= 0 {
				return leader, nil
			}
			last = members
		}
		select {
		case <-ctx.Done():
			return 0, errors.Join(fmt.Errorf("the cluster is not healthy: %w: %v", context.Cause(ctx), last), err, check())
		case <-time.After(20 * time.Millisecond):
		}
	}
}

// healthyLeader returns the index of the leader's address, or -1 if the cluster is not healthy.
func healthyLeader(members []client.MemberInfo, addresses []string) int {
	if len(members) != len(addresses) {
		return -1
	}
	leader := -1
	for i, address := range addresses {
		at := slices.IndexFunc(members, func(m client.MemberInfo) bool { return m.GetMember().GetAddress() == address })
		if at < 0 || !members[at].GetVotes() || !members[at].GetWorks() {
			return -1
		}
		if members[at].GetLeads() {
			leader = i
		}
	}
	return leader
}
