package main

import (
	"context"
	"errors"
	"net"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"dlm/client"
	"dlm/internal/testkit/rig"
)

// groupServer is a process of a group, which is always started by the same command.
type groupServer struct {
	t       *testing.T
	address string
	admin   string
	dir     string
	args    []string
	running *rig.Server
}

func (s *groupServer) start() {
	s.t.Helper()
	cmd := exec.Command(os.Args[0], append([]string{"--data", s.dir, "--listen", s.address, "--admin", s.admin, "--log-format", "json"}, s.args...)...)
	cmd.Env = append(os.Environ(), asProcess+"=1")
	var err error
	if s.running, err = rig.Start(cmd); err != nil {
		s.t.Fatal(err)
	}
}

// stop asks the process to end, which has to take seconds at most.
func (s *groupServer) stop() {
	s.t.Helper()
	began := time.Now()
	if err := s.running.Stop(); err != nil {
		s.t.Fatal(err)
	}
	if took := time.Since(began); took > 15*time.Second {
		s.t.Errorf("%s took %v to stop:\n%s", s.address, took, s.running.Log())
	}
}

// ready is what somebody waits for who knows nothing but /readyz.
func (s *groupServer) ready(ctx context.Context) {
	s.t.Helper()
	for {
		if r, err := http.Get("http://" + s.admin + "/readyz"); err == nil {
			_ = r.Body.Close()
			if r.StatusCode == http.StatusOK {
				return
			}
		}
		select {
		case <-ctx.Done():
			s.t.Fatalf("%s does not become ready:\n%s", s.address, s.running.Log())
		case <-time.After(20 * time.Millisecond):
		}
	}
}

func freeAddresses(t *testing.T, n int) (all []string) {
	t.Helper()
	for range n {
		l, err := net.Listen("tcp", "127.0.0.1:0")
		if err != nil {
			t.Fatal(err)
		}
		defer l.Close()
		all = append(all, l.Addr().String())
	}
	return all
}

// What operators do with three servers, while somebody holds a lock and others come and go: a directory is lost, a server joins that nobody can reach, all
// are restarted in turn, and in the end all are stopped.
func TestThreeServers(t *testing.T) {
	t.Parallel()
	ctx, cancel := context.WithTimeout(t.Context(), 2*time.Minute)
	defer cancel()
	free := freeAddresses(t, 8)
	var all []*groupServer
	add := func(args ...string) *groupServer {
		s := &groupServer{t: t, address: free[0], admin: free[1], dir: filepath.Join(t.TempDir(), "data"), args: args}
		free = free[2:]
		s.start()
		t.Cleanup(func() { s.running.Kill() })
		return s
	}
	first := add()
	all = append(all, first, add("--join", first.address), add("--join", first.address))
	c, err := client.Dial(first.address) // it learns of the others
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	// until waits for what the members are to be like.
	until := func(what string, is func([]client.MemberInfo) bool) {
		t.Helper()
		for {
			members, err := c.Members(ctx)
			if err == nil && is(members) {
				return
			}
			select {
			case <-ctx.Done():
				t.Fatalf("%s: %v, %v", what, members, err)
			case <-time.After(50 * time.Millisecond):
			}
		}
	}
	whole := func(members []client.MemberInfo) bool {
		votes := 0
		for _, m := range members {
			if m.GetVotes() && m.GetWorks() {
				votes++
			}
		}
		return votes == 3 && len(members) == 3
	}
	until("three voters", whole)

	session, err := c.OpenSession(ctx)
	if err != nil {
		t.Fatal(err)
	}
	held, err := session.Lock(ctx, "held all the time")
	if err != nil {
		t.Fatal(err)
	}
	var locked atomic.Int64
	over, worked := make(chan struct{}), make(chan error, 1)
	go func() {
		for {
			l, err := session.Lock(ctx, "taken again and again")
			if err == nil {
				err = l.Unlock(ctx)
			}
			select {
			case <-over:
				worked <- err
				return
			default:
			}
			if err != nil {
				worked <- err
				return
			}
			locked.Add(1)
		}
	}()
	well := func(after string) {
		t.Helper()
		for before := locked.Load(); locked.Load() == before; time.Sleep(time.Millisecond) {
			select {
			case err := <-worked:
				t.Fatalf("%s: a call fails: %v", after, err)
			default:
			}
		}
		if !held.Held() {
			t.Fatalf("%s: a lock is lost", after)
		}
	}

	lost := all[1]
	lost.running.Kill()
	if err := os.RemoveAll(lost.dir); err != nil {
		t.Fatal(err)
	}
	lost.start()
	until("three voters after a directory was lost", whole)
	well("a directory was lost")

	const nowhere = "127.0.0.1:1"
	stray := add("--join", first.address, "--advertise", nowhere)
	var id uint64
	until("a server that nobody can reach", func(members []client.MemberInfo) bool {
		for _, m := range members {
			if m.GetMember().GetAddress() == nowhere {
				id = m.GetMember().GetId()
			}
		}
		return id != 0
	})
	well("a server joined that nobody can reach")
	if err := c.RemoveMember(ctx, id, "a test"); err != nil {
		t.Fatal(err)
	}
	stray.running.Kill()
	until("three voters without it", whole)

	for _, s := range all {
		s.stop()
		well("a server was stopped")
		s.start()
		s.ready(ctx)
	}
	until("three voters after a restart of each", whole)
	well("each was restarted")

	close(over)
	if err := <-worked; err != nil {
		t.Error(err)
	}
	if err := errors.Join(held.Unlock(ctx), session.Close(ctx)); err != nil {
		t.Error(err)
	}
	for _, s := range all { // the last one has nobody to hand over to
		s.stop()
	}
	soon, cancel := context.WithTimeout(ctx, time.Second)
	defer cancel()
	if _, err := c.OpenSession(soon); err == nil || !strings.Contains(err.Error(), first.address) {
		t.Errorf("all are stopped: %v, wanted an error that names the server that the client was told of", err)
	}
}
