package check

import (
	"testing"
	"time"
)

func TestPlacementCheckerRejects(t *testing.T) {
	const slow = 200 * time.Millisecond
	leads := func(all []serverState, turn int) { all[turn%3].term = uint64(turn + 1) }
	for _, c := range []struct {
		name   string
		state  func(at time.Duration, all []serverState) // of three voters and a learner
		broken string
	}{
		{"it leaves a slow disk", func(at time.Duration, all []serverState) {
			all[0].latency = slow
			leads(all, min(int(at/(4*time.Second)), 1))
		}, ""},
		{"it stays on a slow disk", func(_ time.Duration, all []serverState) { all[0].latency, all[0].term = slow, 1 }, "L5"},
		{"it goes round equal disks", func(at time.Duration, all []serverState) {
			all[0].latency, all[1].latency, all[2].latency = slow, slow, slow
			leads(all, int(at/(4*time.Second)))
		}, "L5"},
		{"it follows the slow disk", func(at time.Duration, all []serverState) {
			all[at/(6*time.Second)%3].latency = slow
			leads(all, int((at+2*time.Second)/(6*time.Second)))
		}, "L5"},
		{"a full disk is not shown", func(_ time.Duration, all []serverState) { all[0].term, all[1].limited, all[1].full = 1, true, true }, "G10"},
		{"it stays on a full disk", func(_ time.Duration, all []serverState) {
			all[0].term, all[0].limited, all[0].full, all[0].warns = 1, true, true, true
		}, "L5"},
		{"a member that is down is removed", func(at time.Duration, all []serverState) {
			if all[0].term, all[1].up = 1, false; at > 3*time.Second {
				all[1].role = outsider
			}
		}, "L5"},
		{"the spare never votes", func(_ time.Duration, all []serverState) { all[0].term, all[1].up = 1, false }, "L5"},
		{"a restart costs the vote", func(at time.Duration, all []serverState) {
			if all[0].term, all[1].up = 1, false; at > 3*time.Second {
				all[1].role, all[3].role = learner, voter
			}
		}, "L5"},
	} {
		w := &complaints{t: t}
		checker := &placementChecker{report: w}
		for at := pollInterval; at < 30*time.Second; at += pollInterval {
			all := make([]serverState, 4)
			for i := range all {
				all[i] = serverState{id: i, role: voter, writes: int(at / slow), conditions: conditions{up: true}}
			}
			all[3].role = learner
			c.state(at, all)
			checker.poll(at, all)
		}
		if c.broken == "" && len(w.got) > 0 || c.broken != "" && !w.first(c.broken) {
			t.Errorf("%s: complains %q", c.name, w.got)
		}
	}
}
