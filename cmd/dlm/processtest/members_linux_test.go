package processtest

import (
	"encoding/json"
	"errors"
	"net"
	"strings"
	"sync"
	"testing"
	"time"

	"dlm/client"
	"dlm/cmd/dlm/internal/view/memberview"
	"dlm/cmd/dlm/internal/view/output"
	"dlm/grpcserver"
	"dlm/test/kit/ports"
	"dlm/test/kit/rig"
	"dlm/test/kit/testsize"
)

// startMember runs a cluster member, and restarts it after it has fetched another member's state.
func startMember(t *testing.T, join ...string) (addr string, stop func()) {
	t.Helper()
	ln, err := rig.Listen()
	if err != nil {
		t.Fatal(err)
	}
	return ln.Addr().String(), startMemberOn(t, ln, t.TempDir(), join...)
}

// startMemberOn is startMember with a given listener and directory.
func startMemberOn(t *testing.T, ln net.Listener, dir string, join ...string) (stop func()) {
	t.Helper()
	addr := ln.Addr().String()
	var err error
	var mu sync.Mutex
	var now *grpcserver.Server
	stopped := false
	ended := make(chan struct{})
	open := func() *grpcserver.Server {
		mu.Lock()
		defer mu.Unlock()
		if stopped {
			return nil
		}
		if ln == nil {
			if ln, err = ports.ListenAgain(addr); err != nil {
				t.Error(err)
				return nil
			}
		}
		now, err = grpcserver.Open(grpcserver.Options{Listener: ln, Dir: dir, SegmentBytes: 1 << 20, Version: "test", Join: join})
		if ln = nil; err != nil {
			t.Error(err)
		}
		return now
	}
	first := open()
	go func() {
		defer close(ended)
		for s := first; s != nil; s = open() {
			if err := s.Serve(); !errors.Is(err, grpcserver.ErrRestart) {
				return
			}
		}
	}()
	stop = func() {
		mu.Lock()
		s := now
		stopped = true
		mu.Unlock()
		if s != nil {
			s.Stop()
		}
		<-ended
	}
	t.Cleanup(stop)
	return stop
}

// An operator lists the members, transfers leadership, and replaces and removes members by address or
// ID.
func TestMembers(t *testing.T) {
	t.Parallel()
	a, _ := startMember(t)
	b, stopB := startMember(t, a)
	c, _ := startMember(t, a)
	all := strings.Join([]string{a, b, c}, ",")
	dir := t.TempDir()
	list := func() map[string]memberview.Member {
		t.Helper()
		code, out := shell(t, all, dir, "dlm members -o json")
		var views []memberview.Member
		if err := json.Unmarshal([]byte(out), &views); code != 0 || err != nil {
			t.Fatalf("exit code %d, %v:\n%s", code, err, out)
		}
		at := map[string]memberview.Member{}
		for _, v := range views {
			v.Silent = time.Duration(v.SilentSecs * float64(time.Second))
			at[v.Address] = v
		}
		return at
	}
	must := func(want int, script, says string) {
		t.Helper()
		if code, out := shell(t, all, dir, script); code != want || !strings.Contains(out, says) {
			t.Errorf("%s\nexit code %d, wanted %d and %q:\n%s", script, code, want, says, out)
		}
	}
	voters := func(want int) func() bool {
		return func() bool {
			votes := 0
			for _, v := range list() {
				if v.Works && v.Role != "learner" {
					votes++
				}
			}
			return votes == want
		}
	}
	waitFor(t, "three voters", voters(3))
	must(0, "dlm members transfer "+b, b+" leads")
	must(0, "dlm members transfer "+b, b+" leads") // again
	must(0, "dlm members transfer", " leads")
	must(0, "dlm status", "VERSION")
	must(exitAbsent, "dlm members transfer nobody", "no member has")
	must(exitFailed, "dlm members remove "+b, "which is still reachable")
	must(exitAbsent, "dlm members replace "+b+" 127.0.0.1:1", "--join ")
	stopB()
	waitFor(t, "silence", func() bool { return list()[b].State() == "silent" })
	must(0, "dlm members", "Next: start "+b+" again, now.")
	d, _ := startMember(t, a, c)
	waitFor(t, "the newcomer", func() bool { return list()[d].ID != "" })
	must(0, "dlm members replace "+b+" "+d, b+" is no longer a member")
	waitFor(t, "three voters again", voters(3))
	now := list()
	if len(now) != 3 || now[d].Role == "learner" {
		t.Errorf("%v", now)
	}
	must(0, "dlm members remove "+now[d].ID, d+" is no longer a member")
	must(0, "dlm members remove "+now[d].ID, "is no longer a member") // again
	must(0, "dlm members transfer "+a, a+" leads")
	must(0, "dlm members replace "+a+" "+c, a+" is no longer a member")
	must(exitFailed, "dlm members remove "+now[c].ID, "it is the only voter")
}

// Without a quorum, commands report which servers are running.
func TestReportWithoutQuorum(t *testing.T) {
	testsize.Slow(t)
	t.Parallel()
	a, _ := startMember(t)
	b, stopB := startMember(t, a)
	c, stopC := startMember(t, a)
	all := strings.Join([]string{a, b, c}, ",")
	if code, out := shell(t, all, t.TempDir(), "dlm members --wait 1m --voters 3"); code != 0 {
		t.Fatal(out)
	}
	stopB()
	stopC()
	const timeout = 1500 * time.Millisecond
	leaderless := a + ": the server is running but knows no leader"
	out := shellDiagnosed(t, a, timeout, "dlm status --connect-timeout $timeout", leaderless)
	if strings.Contains(out, "members recover") {
		t.Errorf("one of them alone:\n%s", out)
	}
	for _, verb := range []string{"members", "status", "locks"} {
		shellDiagnosed(t, all, timeout, "dlm "+verb+" --connect-timeout $timeout", leaderless, b+": unreachable", c+": unreachable")
	}
}

// A cluster shrinks from five members to three and to one while a member that leaves is the leader.
func TestMembersKeep(t *testing.T) {
	t.Parallel()
	first, _ := startMember(t)
	at, stops := []string{first}, []func(){nil}
	for range 4 {
		addr, stop := startMember(t, first)
		at, stops = append(at, addr), append(stops, stop)
	}
	must := func(want int, script, says string) {
		t.Helper()
		if code, out := shell(t, first, t.TempDir(), script); code != want || !strings.Contains(out, says) {
			t.Fatalf("%s\nexit code %d, wanted %d and %q:\n%s", script, code, want, says, out)
		}
	}
	must(0, "dlm members --wait 2m --voters 5", "")
	must(exitUsage, "dlm members keep", "which members stay?")
	must(exitAbsent, "dlm members keep "+first+" typo", "no member has")
	// The chart's rollback hook gives up only if the cluster does not answer.
	const hook = "DLM_CHART_SKIP_WITHOUT_QUORUM=true dlm members keep "
	must(exitAbsent, hook+first+" typo", "no member has")
	must(0, hook+"typo --server 127.0.0.1:1 --connect-timeout 100ms", "no member is removed")
	for _, size := range []int{3, 1} {
		must(0, "dlm members --wait 2m && dlm members transfer "+at[len(at)-1], " leads")
		keep := "dlm members keep --wait 2m " + strings.Join(at[:size], " ")
		must(0, keep, at[len(at)-1]+" is no longer a member")
		for _, stop := range stops[size:len(at)] {
			stop()
		}
		at = at[:size]
		must(0, keep+" && dlm lock job -- true", "the cluster has "+output.Count(size, "member"))
	}
}

func TestWaitAcceptsMemberWithoutVersion(t *testing.T) {
	t.Parallel()
	addr, _ := startServerOn(t, t.TempDir(), func(o *grpcserver.Options) { o.Version = "" })
	start(t, addr, "members", "--wait", "1m").end(0, "leader")
}

// A full server is ready, so only its refusal explains why a command fails.
func TestFullServersNameTheLimit(t *testing.T) {
	t.Parallel()
	const limit = 4
	addr, _ := startServerOn(t, t.TempDir(), func(o *grpcserver.Options) { o.MaxConnections = limit })
	for range limit {
		c, err := client.Dial(addr)
		if err != nil {
			t.Fatal(err)
		}
		defer c.Close()
		if _, err := c.OpenSession(t.Context(), client.WithTTL(time.Hour)); err != nil {
			t.Fatal(err)
		}
	}
	waitFor(t, "a refusal within the timeout", func() bool {
		_, out := shell(t, addr+",127.0.0.1:1", t.TempDir(), "dlm members --connect-timeout 1s")
		return strings.Contains(out, addr+": the server has reached its connection limit") && !strings.Contains(out, "election")
	})
}
