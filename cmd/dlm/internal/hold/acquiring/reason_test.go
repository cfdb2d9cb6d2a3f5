package acquiring

import (
	"regexp"
	"strings"
	"testing"
	"time"

	dlmv1 "dlm/api/dlm/v1"
	"dlm/client"
	"dlm/cmd/internal/human"
)

var labels = regexp.MustCompile(`job\d+`)

const (
	waitingSession = 9
	listingStamp   = uint64(time.Minute)
)

// explained returns the obstacle of the second of three waiters of the lock "a", which the server explains so.
func explained(o *dlmv1.Obstacle, listed ...*dlmv1.Holder) obstacle {
	l := &dlmv1.LockInfo{
		Lock: "a", Holders: listed,
		Waiters:      []*dlmv1.Waiter{{Session: 8, Place: 1}, {Session: waitingSession, Place: 2}, {Session: 10, Place: 3}},
		Explanations: []*dlmv1.WaitExplanation{{Place: 2, Obstacles: []*dlmv1.Obstacle{o}}},
	}
	return obstacleIn(client.LockInfo{LockInfo: l, Stamp: listingStamp}, waitingSession)
}

func TestWaitShowsTheServersExplanation(t *testing.T) {
	const soon = listingStamp + uint64(20*time.Second)
	holders := []*dlmv1.Holder{{Token: 1, Label: "job1", SessionDeadline: soon}}
	kept := []*dlmv1.Holder{{Token: 1, Label: "job1", SessionDeadline: soon, Kept: true, ExitStatus: new(uint32(0))}}
	next := &dlmv1.Waiter{Label: "job2", Weight: 4}
	listed := []*dlmv1.Holder{{Token: 7, Label: "bystander"}, {Token: 1, Label: "job1", SessionDeadline: soon, Value: []byte("v")}}
	for want, o := range map[string]obstacle{
		": held by job1 v for 1m00s (lease expires in 20s), with 5 other holders": explained(
			&dlmv1.Obstacle{Lock: "a", Holders: holders, UnlistedHolders: 5}, listed...),
		": held by job1 for 1m00s (lease expires in 20s); 1 ahead in the queue": explained(
			&dlmv1.Obstacle{Lock: "a", Holders: holders, Behind: next}),
		": behind job2, which needs 4 slots; held by job1 for 1m00s (lease expires in 20s); 1 ahead in the queue": explained(
			&dlmv1.Obstacle{Lock: "a", Holders: holders, Behind: next, OnlyBehind: true}),
		": behind job2, which needs 2 more slots in service": explained(
			&dlmv1.Obstacle{Lock: "other", Behind: next, MissingSlotsAhead: 2}),
		": last held by job1 (finished, exit 0), and kept for another 20s": explained(
			&dlmv1.Obstacle{Lock: "a", Holders: kept}),
		` (needs 1 more slot in service; disabled for "fan")`: explained(
			&dlmv1.Obstacle{Lock: "a", MissingSlots: 1, DisabledReasons: []string{"fan"}}),
		" (a lock-delay ends in 20s)": explained(&dlmv1.Obstacle{Lock: "a", DelayedUntil: soon}),
		"":                            {},
	} {
		if got := o.waitReason(human.Span); got != want {
			t.Errorf("got  %q\nwant %q", got, want)
		}
		wantBlockerOnScreen(t, o)
	}
}

// wantBlockerOnScreen checks that a terminal of 80 columns shows the first party that a wait names.
func wantBlockerOnScreen(t *testing.T, o obstacle) {
	const columns = 79
	for _, name := range []string{"nightly-report", strings.Repeat("long/", 20)} {
		line := waitStatus{name: name, obstacle: o}.terminalLine(59*time.Minute, columns)
		if at := labels.FindStringIndex(line); at != nil && at[1] > columns {
			t.Errorf("the terminal cuts off the blocker: %s", line)
		}
	}
}

func TestOwnHoldIsFoundAmongTheUnlistedHolders(t *testing.T) {
	all := []*dlmv1.Holder{{Session: 1}, {Session: 2}, {Session: 3}, {Session: 4}}
	s := waitStatus{obstacle: explained(&dlmv1.Obstacle{Lock: "a", Holders: all[:3], UnlistedHolders: 1}, all...)}
	if s.holdOf(4) != all[3] || s.holdOf(5) != nil {
		t.Errorf("session 4 has %v, and session 5 has %v", s.holdOf(4), s.holdOf(5))
	}
}
