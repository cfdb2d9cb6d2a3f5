package main

import (
	"context"
	"errors"
	"net/http"
	"os"
	"os/exec"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"dlm/client"
	"dlm/test/kit/rig"
)

// waitReady polls /readyz, as an orchestrator would.
func waitReady(ctx context.Context, t *testing.T, s *rig.Server, admin string) {
	t.Helper()
	for {
		if r, err := http.Get("http://" + admin + "/readyz"); err == nil {
			_ = r.Body.Close()
			if r.StatusCode == http.StatusOK {
				return
			}
		}
		select {
		case <-ctx.Done():
			t.Fatalf("%s does not become ready:\n%s", admin, s.Log())
		case <-time.After(20 * time.Millisecond):
		}
	}
}

// What operators do with three servers, while somebody holds a lock and others come and go: a directory is lost, a server joins that nobody can reach, all
// are restarted in turn, and in the end all are stopped.
func TestThreeServers(t *testing.T) {
	t.Parallel()
	ctx, cancel := context.WithTimeout(t.Context(), 5*time.Minute)
	defer cancel()
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	const stray, nowhere = 3, "127.0.0.1:1" // a fourth server, and the address that it advertises
	free, err := rig.FreeAddresses(8)
	must(err)
	dir, first, listen, admin := t.TempDir(), free[0], free[:4], free[4:]
	cluster := &rig.Cluster{Addresses: listen[:3], Command: func(member int) *exec.Cmd {
		cmd := exec.Command(os.Args[0], "--data", rig.MemberDir(dir, member), "--listen", listen[member], "--admin", admin[member], "--log-format", "json")
		if member > 0 {
			cmd.Args = append(cmd.Args, "--join", first)
		}
		if member == stray {
			cmd.Args = append(cmd.Args, "--advertise", nowhere)
		}
		cmd.Env = append(os.Environ(), asProcess+"=1")
		return cmd
	}}
	defer cluster.Close()
	must(cluster.StartAll())
	stop := func(member int) {
		t.Helper()
		s, began := cluster.Server(member), time.Now()
		must(cluster.Stop(member))
		if took := time.Since(began); took > time.Minute {
			t.Errorf("%s took %v to stop:\n%s", listen[member], took, s.Log())
		}
	}
	c, err := client.Dial(first) // it learns of the others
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
	healthy := func(when string) {
		t.Helper()
		if _, err := rig.WaitHealthy(ctx, c, cluster.Addresses); err != nil {
			t.Fatalf("%s: %v", when, err)
		}
	}
	healthy("three voters")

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

	must(cluster.Kill(1))
	must(os.RemoveAll(rig.MemberDir(dir, 1)))
	must(cluster.Start(1))
	healthy("three voters after a directory was lost")
	well("a directory was lost")

	must(cluster.Start(stray))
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
	_ = cluster.Kill(stray) // it may have exited on its removal
	healthy("three voters without it")

	for member := range cluster.Addresses {
		stop(member)
		well("a server was stopped")
		must(cluster.Start(member))
		waitReady(ctx, t, cluster.Server(member), admin[member])
	}
	healthy("three voters after a restart of each")
	well("each was restarted")

	close(over)
	if err := <-worked; err != nil {
		t.Error(err)
	}
	if err := errors.Join(held.Unlock(ctx), session.Close(ctx)); err != nil {
		t.Error(err)
	}
	for member := range cluster.Addresses { // the last one has nobody to hand over to
		stop(member)
	}
	// The error names a server only once an attempt to reach it has failed.
	for patience := time.Second; patience < time.Minute; patience *= 2 {
		soon, cancel := context.WithTimeout(ctx, patience)
		_, err = c.OpenSession(soon)
		cancel()
		if err == nil || strings.Contains(err.Error(), first) {
			break
		}
	}
	if err == nil || !strings.Contains(err.Error(), first) {
		t.Errorf("all are stopped: %v, wanted an error that names the server that the client was told of", err)
	}
}
