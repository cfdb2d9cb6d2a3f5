package main

import (
	"strings"
	"testing"
)

func TestMemberDescriptions(t *testing.T) {
	for _, c := range []struct {
		v           memberView
		disk, state string
	}{
		{memberView{Works: true, Ready: true}, "?", "works"}, // it has not reported yet
		{memberView{Works: true, Ready: true, Version: "1"}, "?", "works"},
		{memberView{Works: true, Ready: true, Version: "1", DiskFree: 700<<20 + 5}, "700MiB free", "works"},
		{memberView{Works: true, Ready: true, Version: "1", DiskFree: 7<<30 + 1<<29}, "7.5GiB free", "works"},
		{memberView{Works: true, Ready: true, Version: "1", DiskFree: 48<<30 + 5}, "48GiB free", "works"},
		{memberView{Version: "1", DiskLevel: 3}, "full", "catches up"},
		{memberView{Works: true, Ready: true, Disputed: true, Version: "1", DiskLevel: 1}, "no appends", "differs"},
		{memberView{Disputed: true, silent: 2 * silentAfter}, "?", "silent"},
		{memberView{Works: true}, "?", "catches up"}, // it has the log, and awaits its promotion
		{memberView{unreachable: true}, "?", "silent"},
	} {
		if disk, state := c.v.disk(), c.v.state(); disk != c.disk || state != c.state {
			t.Errorf("%+v: disk %q, state %q, want %q, %q", c.v, disk, state, c.disk, c.state)
		}
	}
	lone := []memberView{{Address: "a:1", Role: "leader", Works: true, Ready: true, Version: "1"}}
	if text, want := describeUnready(lone, 3), "ready members: 1 of 1, voters: 1 of 3\nNext: start 2 more servers with an empty data directory and --join a:1"; text != want {
		t.Errorf("got %q, want %q", text, want)
	}
	all := []memberView{{ID: "a", Works: true, Ready: true, Disputed: true}, {ID: "b", Works: true, Ready: true, Disputed: true}, {ID: "c"}}
	if next := nextStep(all); !strings.Contains(next, "lock tables of a and b have diverged") {
		t.Errorf("got %q", next)
	}
}
