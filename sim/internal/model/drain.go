package model

import (
	"time"

	dlmv1 "dlm/api/dlm/v1"
)

// drainChecker checks L2 after the faults have ended, when every live holder releases soon. Each waiter
// must leave its queue within (waiters ahead + 1) x (TTL + the longer of lock-delay and minimum hold
// time + slack).
type drainChecker struct {
	on bool
	// slack is the time that a live holder needs to learn of its grant and to release.
	slack time.Duration
}

// Begin sets the deadline of every current waiter.
func (d *drainChecker) Begin(l *Log, now, slack time.Duration) {
	d.on, d.slack, l.trueNow = true, slack, now
	for _, k := range l.Locks {
		for i, w := range k.queue {
			w.bound = now + d.maxWait(l, k, k.queue[:i])
		}
	}
}

// Extend postpones every deadline by the length of an outage.
func (d *drainChecker) Extend(l *Log, by time.Duration) {
	for _, k := range l.Locks {
		for _, w := range k.queue {
			if w.bound != 0 {
				w.bound += by
			}
		}
	}
}

// queued sets the deadline of a new waiter.
func (d *drainChecker) queued(l *Log, k *lockState, w *waiter) {
	if d.on {
		w.bound = l.trueNow + d.maxWait(l, k, k.queue[:len(k.queue)-1])
	}
}

// maxWait returns the longest permitted wait behind the lock's holders and the given waiters. An
// acquire of several locks waits in all their queues, which also delays the waiters behind it.
func (d *drainChecker) maxWait(l *Log, k *lockState, before []*waiter) time.Duration {
	ttl, delay := uint64(0), uint64(0)
	of := func(session, lockDelay uint64) {
		ttl, delay = max(ttl, l.Session(session).TTL), max(delay, lockDelay)
	}
	turns := 0
	seen := map[*lockState]int{} // how many waiters of each queue are counted
	var behind func(k *lockState, before []*waiter)
	behind = func(k *lockState, before []*waiter) {
		from, known := seen[k]
		if known && from >= len(before) {
			return
		}
		seen[k] = len(before)
		if !known {
			turns++
			delay = max(delay, k.delayed-min(k.delayed, l.Now), k.pauseLeft(l.Now))
			for _, h := range k.Holds {
				of(max(h.Session, h.keptFor), max(h.Delay, h.minimum, h.keptRest(l.Now)))
			}
		}
		for _, w := range before[from:] {
			turns++
			of(w.session, max(w.delay, w.minimum))
			if w.together == 0 {
				continue
			}
			for _, p := range l.positions(&dlmv1.Answer{Session: w.session, Sequence: w.sequence}) {
				if p.k != k {
					behind(p.k, p.k.queue[:p.i])
				}
			}
		}
	}
	behind(k, before)
	if i := len(before); i < len(k.queue) && k.queue[i].together > 0 {
		for _, p := range l.positions(&dlmv1.Answer{Session: k.queue[i].session, Sequence: k.queue[i].sequence}) {
			behind(p.k, p.k.queue[:p.i])
		}
	}
	return time.Duration(turns) * (time.Duration(ttl+delay) + d.slack)
}

// left checks the deadline of a waiter that leaves its queue.
func (d *drainChecker) left(l *Log, w *waiter) {
	if w.bound == 0 {
		return
	}
	l.report.Checked("L2")
	if l.trueNow > w.bound {
		l.report.Fail("L2", "position %d: (%d, %d) waited until %v, it should have left its queue by %v",
			l.Index, w.session, w.sequence, l.trueNow, w.bound)
	}
}

// Overdue reports waiters past their deadline as failures, and returns whether any waiter is left.
func (d *drainChecker) Overdue(l *Log, now time.Duration) (waiting bool) {
	for _, k := range l.Locks {
		for _, w := range k.queue {
			waiting = true
			if w.bound != 0 && now > w.bound {
				l.report.Fail("L2", "(%d, %d) waits for %q at %v, it should have left its queue by %v",
					w.session, w.sequence, k.Name, now, w.bound)
			}
		}
	}
	return waiting
}
