//go:build linux

package main

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"strings"
	"time"

	"golang.org/x/sys/unix"

	dlmv1 "dlm/api/dlm/v1"
	"dlm/client"
	"dlm/internal/testkit/rig"
)

// group is the servers.
type group struct {
	field   field
	program string
	dir     string
	running [members]*rig.Server // nil: it is down
	fill    func(full bool) error
	asker   *client.Client
}

// small is the member whose disk can be filled.
const small = members - 1

// serveWithin is how long the group may take to serve once nothing is broken any more. It is for one that never does.
const serveWithin = 2 * time.Minute

func newGroup(f field, program, dir string) (*group, error) {
	g := &group{field: f, program: program, dir: dir}
	if err := os.WriteFile(g.secret(), []byte(fmt.Sprintf("%032x\n", rand.Uint64())), 0o600); err != nil {
		return nil, err
	}
	for i := range members {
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

func (g *group) addresses() string {
	var all []string
	for i := range members {
		all = append(all, g.field.address(i))
	}
	return strings.Join(all, ",")
}

// start starts a member that is down. The first one founds the cluster.
func (g *group) start(member int) (err error) {
	if g.running[member] != nil {
		return nil
	}
	args := []string{
		"--data", filepath.Join(g.disk(member), "data"), "--log-format", "json", "--advertise", g.field.address(member), "--peer-secret", g.secret(),
		"--snapshot-bytes", "1MiB", // often enough that who was away needs one
	}
	if member > 0 {
		args = append(args, "--join", g.addresses())
	}
	g.running[member], err = rig.Start(g.field.command(member, g.program, args...))
	return err
}

// kill ends a member at once.
func (g *group) kill(member int) error {
	if s := g.running[member]; s != nil {
		g.running[member] = nil
		if !s.Kill() {
			return fmt.Errorf("member %d has ended by itself:\n%s", member+1, s.Log())
		}
	}
	return nil
}

// alive says which member has ended without being told to.
func (g *group) alive() error {
	for i, s := range g.running {
		if s != nil && s.Ended() {
			return fmt.Errorf("member %d has ended by itself:\n%s", i+1, s.Log())
		}
	}
	return nil
}

// whole waits until all members work, and returns who leads.
func (g *group) whole(ctx context.Context) (leader int, err error) {
	ctx, cancel := context.WithTimeout(ctx, serveWithin)
	defer cancel()
	var last *dlmv1.ReadAnswer
	for {
		if err := g.alive(); err != nil {
			return 0, err
		}
		a, err := g.asker.Query(ctx, "members", &dlmv1.Read{Op: &dlmv1.Read_ListMembers{ListMembers: &dlmv1.ListMembers{}}})
		if err == nil {
			last = a
			if leader, whole := g.standing(a.GetMembers()); whole {
				return leader, nil
			}
		}
		select {
		case <-ctx.Done():
			return 0, errors.Join(fmt.Errorf("the group is not whole again after %v: %v; %v", serveWithin, last.GetMembers(), err), g.logs())
		case <-time.After(20 * time.Millisecond):
		}
	}
}

func (g *group) standing(all []*dlmv1.MemberInfo) (leader int, whole bool) {
	leader = -1
	works := 0
	for _, m := range all {
		for i := range members {
			if m.GetMember().GetAddress() == g.field.address(i) && m.GetVotes() && m.GetWorks() {
				works++
				if m.GetLeads() {
					leader = i
				}
			}
		}
	}
	return leader, works == members && leader >= 0
}

func (g *group) logs() error {
	var text strings.Builder
	for i, s := range g.running {
		if s != nil {
			fmt.Fprintf(&text, "member %d:\n%s", i+1, s.Log())
		}
	}
	return errors.New(text.String())
}

func (g *group) close() {
	if g.asker != nil {
		g.asker.Leave()
	}
	for _, s := range g.running {
		if s != nil {
			s.Kill()
		}
	}
	if g.fill != nil {
		_ = unix.Unmount(g.disk(small), unix.MNT_DETACH)
	}
}
