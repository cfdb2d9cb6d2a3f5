package memberview

import (
	"strings"
	"testing"
)

func TestMemberDescriptions(t *testing.T) {
	for _, c := range []struct {
		v           Member
		disk, state string
	}{
		{Member{Works: true, Ready: true}, "?", "works"}, // it has not reported yet
		{Member{Works: true, Ready: true, reported: true}, "?", "works"},
		{Member{Works: true, Ready: true, reported: true, DiskFree: 700<<20 + 5}, "700MiB free", "works"},
		{Member{Works: true, Ready: true, reported: true, DiskFree: 7<<30 + 1<<29}, "7.5GiB free", "works"},
		{Member{Works: true, Ready: true, reported: true, DiskFree: 48<<30 + 5}, "48GiB free", "works"},
		{Member{reported: true, DiskLevel: 3}, "full", "catches up"},
		{Member{Works: true, Ready: true, Disputed: true, reported: true, DiskLevel: 1}, "no appends", "differs"},
		{Member{Disputed: true, Silent: 2 * SilentAfter}, "?", "silent"},
		{Member{Works: true}, "?", "catches up"}, // it has the log, and awaits its promotion
		{Member{Unreachable: true}, "?", "silent"},
	} {
		if disk, state := c.v.disk(), c.v.State(); disk != c.disk || state != c.state {
			t.Errorf("%+v: disk %q, state %q, want %q, %q", c.v, disk, state, c.disk, c.state)
		}
	}
	lone := []Member{{Address: "a:1", Role: "leader", Works: true, Ready: true, Version: "1"}}
	if text, want := DescribeUnready(lone, 3), "ready members: 1 of 1, voters: 1 of 3\nNext: start 2 more servers with an empty data directory and --join a:1"; text != want {
		t.Errorf("got %q, want %q", text, want)
	}
	all := []Member{{ID: "a", Works: true, Ready: true, Disputed: true}, {ID: "b", Works: true, Ready: true, Disputed: true}, {ID: "c"}}
	if next := NextStep(all); !strings.Contains(next, "lock tables of a and b have diverged") {
		t.Errorf("got %q", next)
	}
}
