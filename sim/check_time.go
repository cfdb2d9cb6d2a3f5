package sim

import (
	"slices"
	"time"

	"dlm/sim/internal/check"
)

// How much of its time in office a leader may fail to pass on to the next one.
const (
	lostInOrder = 300 * time.Millisecond // it stops in order
	lostInCrash = 6 * time.Second        // it dies, perhaps while it writes the next stamp
)

// timeChecker checks in quiet plans that a change of leader does not restart leases: while sessions
// exist, the next leader resumes cluster time close to where the last one left it.
type timeChecker struct {
	w *World

	term         uint64        // of the last leader; 0 = there was none
	stamp        uint64        // the cluster time at which it began
	since, until time.Duration // when it began, and when it was last seen leading or told to stop
	stopping     bool
}

// look is called whenever a server has acted, and before its process ends.
func (t *timeChecker) look(s *server) {
	if !t.w.plan.Config.Quiet || s.node == nil || !s.node.Leading() || s.node.Term() < t.term {
		return
	}
	now := t.w.sim.Now()
	if s.node.Term() > t.term {
		stamp := s.node.Core().Now()
		t.resumed(stamp)
		t.term, t.stamp, t.since, t.stopping = s.node.Term(), stamp, now, false
	}
	if !t.stopping {
		t.until, t.stopping = now, s.atRest != nil
	}
}

// resumed judges the cluster time at which a new leader begins. No clock is slower than true time.
func (t *timeChecker) resumed(stamp uint64) {
	if t.term == 0 || !slices.ContainsFunc(t.w.logCheck.Sessions, func(s *check.LogSession) bool { return !s.Ended }) {
		return
	}
	most, name := lostInCrash, "L2 time after a crash"
	if t.stopping {
		most, name = lostInOrder, "L2 time after a stop"
	}
	t.w.checked(name)
	if led, counted := t.until-t.since, time.Duration(stamp-t.stamp); led-counted > most {
		t.w.fail("L2", "the leader of term %d led for %v, but only %v of that counts against leases; at most %v may be lost", t.term, led, counted, most)
	}
}
