package model

import (
	"testing"
	"time"
)

// Two sessions wait behind a holder with a TTL of 1000. A live holder needs 10 to release.
func TestDrainRejectsLateWaiters(t *testing.T) {
	w := &complaints{t: t}
	l := testLog(w)
	for i, e := range []entry{
		at(1, opening(1), opening(2), opening(3)), at(2, ask(1, 1, acquire("a"), token(10))), at(3, queue(2, 1, acquire("a"))),
	} {
		l.enter(uint64(i+1), e)
	}
	l.Drain.Begin(l, 3, 10)
	l.enter(4, at(4, queue(3, 1, acquire("a"))))
	if got := l.Locks[0].queue[0].bound; got != 3+1010 {
		t.Errorf("the first may wait until %d, want 1013", got)
	}
	if got := l.Locks[0].queue[1].bound; got != 4+2*1010 {
		t.Errorf("the second may wait until %d, want 2024", got)
	}
	if !l.Drain.Overdue(l, 1013) || len(w.got) > 0 {
		t.Errorf("complains %q of waiters in time", w.got)
	}
	l.Drain.Overdue(l, 1014)
	if !w.first("L2") {
		t.Errorf("complains %q of one that waits too long, want L2", w.got)
	}
	w.got = nil
	l.trueNow = 1500 * time.Nanosecond
	l.answerWaiter(told(2, 1, token(11)).answer)
	if !w.first("L2") {
		t.Errorf("complains %q of one that waited too long, want L2", w.got)
	}
}
