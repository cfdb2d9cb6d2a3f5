package check

import (
	"time"

	dlmv1 "dlm/api/dlm/v1"
)

// drainWatch checks L2 once all faults are over and every holder that lives releases soon: each waiter has left its queue
// within (waiters before it + 1) x (TTL + the longer of lock-delay and minimum hold time + a small constant).
type drainWatch struct {
	on bool
	// small covers what a live holder needs to learn of its grant and to release.
	small time.Duration
}

// Begin sets the deadline of every current waiter.
func (d *drainWatch) Begin(l *LogChecker, now, small time.Duration) {
	d.on, d.small, l.trueNow = true, small, now
	for _, k := range l.Locks {
		for i, w := range k.queue {
			w.bound = now + d.within(l, k, k.queue[:i])
		}
	}
}

// Extend postpones every deadline by the length of an outage.
func (d *drainWatch) Extend(l *LogChecker, by time.Duration) {
	for _, k := range l.Locks {
		for _, w := range k.queue {
			if w.bound != 0 {
				w.bound += by
			}
		}
	}
}

// queued sets the bound of one that begins to wait.
func (d *drainWatch) queued(l *LogChecker, k *logLock, w *logWait) {
	if d.on {
		w.bound = l.trueNow + d.within(l, k, k.queue[:len(k.queue)-1])
	}
}

// within is how long one may wait behind these and the holders. Who waits for several locks waits in all their queues, and so do those behind it.
func (d *drainWatch) within(l *LogChecker, k *logLock, before []*logWait) time.Duration {
	ttl, delay := uint64(0), uint64(0)
	of := func(session, lockDelay uint64) {
		ttl, delay = max(ttl, l.Session(session).TTL), max(delay, lockDelay)
	}
	turns := 0
	seen := map[*logLock]int{} // how far its queue was gone through
	var behind func(k *logLock, before []*logWait)
	behind = func(k *logLock, before []*logWait) {
		from, known := seen[k]
		if known && from >= len(before) {
			return
		}
		seen[k] = len(before)
		if !known {
			turns++
			delay = max(delay, k.delayed-min(k.delayed, l.Now))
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
			for _, p := range l.places(&dlmv1.Answer{Session: w.session, Sequence: w.sequence}) {
				if p.k != k {
					behind(p.k, p.k.queue[:p.i])
				}
			}
		}
	}
	behind(k, before)
	if i := len(before); i < len(k.queue) && k.queue[i].together > 0 {
		for _, p := range l.places(&dlmv1.Answer{Session: k.queue[i].session, Sequence: k.queue[i].sequence}) {
			behind(p.k, p.k.queue[:p.i])
		}
	}
	return time.Duration(turns) * (time.Duration(ttl+delay) + d.small)
}

// left: it waits no longer.
func (d *drainWatch) left(l *LogChecker, w *logWait) {
	if w.bound == 0 {
		return
	}
	l.w.Checked("L2")
	if l.trueNow > w.bound {
		l.w.Fail("L2", "position %d: (%d, %d) waited until %v, it should have left its queue by %v", l.Index, w.session, w.sequence, l.trueNow, w.bound)
	}
}

// Overdue reports waiters past their deadline as failures, and returns whether any waiter is left.
func (d *drainWatch) Overdue(l *LogChecker, now time.Duration) (waiting bool) {
	for _, k := range l.Locks {
		for _, w := range k.queue {
			waiting = true
			if w.bound != 0 && now > w.bound {
				l.w.Fail("L2", "(%d, %d) waits for %q at %v, it should have left its queue by %v", w.session, w.sequence, k.Name, now, w.bound)
			}
		}
	}
	return waiting
}
