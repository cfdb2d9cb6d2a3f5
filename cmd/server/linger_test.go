package main

import (
	"context"
	"net/http"
	"os"
	"os/exec"
	"strings"
	"testing"
	"time"

	"dlm/client"
	"dlm/test/kit/rig"
	"dlm/test/kit/testsize"
)

// With --rejoin a removed server stays alive and unready, so nothing restarts it. It rejoins at its
// next start, also if it was down when it was removed.
func TestLinger(t *testing.T) {
	testsize.Slow(t)
	t.Parallel()
	ctx, cancel := context.WithTimeout(t.Context(), 3*time.Minute)
	defer cancel()
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	free, err := rig.FreeAddresses(3)
	must(err)
	dir, listen, admin := t.TempDir(), free[:2], free[2]
	cluster := &rig.Cluster{Addresses: listen, Command: func(member int) *exec.Cmd {
		cmd := exec.Command(os.Args[0], rig.MemberArgs(rig.MemberDir(dir, member), listen, member)...)
		if member == 1 {
			cmd.Args = append(cmd.Args, "--admin", admin, "--rejoin")
		}
		cmd.Env = append(os.Environ(), asProcess+"=1")
		return cmd
	}}
	defer cluster.Close()
	c, err := client.Dial(listen[0])
	must(err)
	defer c.Close()
	join := func() (id uint64) {
		t.Helper()
		must(cluster.StartAll())
		waitReady(ctx, t, cluster.Server(1), admin)
		members, err := c.Members(ctx)
		must(err)
		for _, m := range members {
			if m.GetMember().GetAddress() == listen[1] {
				return m.GetMember().GetId()
			}
		}
		t.Fatalf("the server is ready, but no member: %v", members)
		return 0
	}

	must(c.RemoveMember(ctx, join(), "test"))
	for !strings.Contains(cluster.Server(1).Log(), "stays idle") {
		must(cluster.Check())
		must(ctx.Err())
		time.Sleep(20 * time.Millisecond)
	}
	for path, want := range map[string]int{"/healthz": 200, "/readyz": 503, "/metrics": 200, "/status": 200} {
		r, err := http.Get("http://" + admin + path)
		must(err)
		must(r.Body.Close())
		if r.StatusCode != want {
			t.Errorf("%s: status %d, want %d", path, r.StatusCode, want)
		}
	}
	must(cluster.Stop(1))

	id := join()
	if testing.Short() {
		return
	}
	must(cluster.Stop(1))
	must(c.RemoveMember(ctx, id, "test"))
	join()
}

func TestLingerNeedsRejoin(t *testing.T) {
	if err := (settings{linger: lingering{enabled: true}}).group(nil); err == nil || !strings.Contains(err.Error(), "--linger needs --rejoin") {
		t.Errorf("got %v", err)
	}
}
