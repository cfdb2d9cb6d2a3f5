//go:build linux

package main

import (
	"context"
	"fmt"
	"math/rand/v2"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"time"

	"golang.org/x/sys/unix"

	"dlm/client"
	"dlm/test/kit/rig"
)

// group is the servers.
type group struct {
	rig.Cluster
	field   field
	program string
	dir     string
	fill    func(full bool) error
	asker   *client.Client
}

// small is the member whose disk can be filled.
const small = members - 1

// serveWithin is how long the group may take to serve once nothing is broken any more. It is for one that never does.
const serveWithin = 2 * time.Minute

func newGroup(f field, program, dir string) (*group, error) {
	g := &group{field: f, program: program, dir: dir}
	g.Command = g.command
	if err := os.WriteFile(g.secret(), []byte(fmt.Sprintf("%032x\n", rand.Uint64())), 0o600); err != nil {
		return nil, err
	}
	for i := range members {
		g.Addresses = append(g.Addresses, f.address(i))
		if err := os.MkdirAll(g.disk(i), 0o700); err != nil {
			return nil, err
		}
	}
	g.fill, _ = smallDisk(g.disk(small))
	var err error
	g.asker, err = client.Dial(g.addresses())
	return g, err
}

func (g *group) secret() string         { return filepath.Join(g.dir, "secret") }
func (g *group) disk(member int) string { return filepath.Join(g.dir, fmt.Sprint("member", member+1)) }

func (g *group) addresses() string { return strings.Join(g.Addresses, ",") }

// command starts a member. The others join the first one.
func (g *group) command(member int) *exec.Cmd {
	args := []string{
		"--data", filepath.Join(g.disk(member), "data"), "--log-format", "json", "--advertise", g.Addresses[member], "--peer-secret", g.secret(),
		"--snapshot-bytes", "1MiB", // small, so that a member that was down needs a snapshot
	}
	if member > 0 {
		args = append(args, "--join", g.addresses())
	}
	return g.field.command(member, g.program, args...)
}

// healthy waits until all members are healthy, and returns the leader.
func (g *group) healthy(ctx context.Context) (leader int, err error) {
	ctx, cancel := context.WithTimeout(ctx, serveWithin)
	defer cancel()
	return g.WaitHealthy(ctx)
}

func (g *group) close() {
	if g.asker != nil {
		g.asker.Leave()
	}
	g.Close()
	if g.fill != nil {
		_ = unix.Unmount(g.disk(small), unix.MNT_DETACH)
	}
}
