package core

import (
	"fmt"

	dlmv1 "dlm/api/dlm/v1"
)

// permits is what a lock has whose shared holders are counted. Few locks have it: their records lie beside the table.
type semaphore struct {
	total uint64 // as all have named it that share the lock or wait to
	taken uint64 // by holds, revoked ones too: their holders may still believe in them
	named int    // how many holds and waiters have named it. 0 = nobody: the next one may name another
}

// semaphoreOf of the lock; nil = nobody has named any.
func (c *Core) semaphoreOf(l *lock) *semaphore {
	if !l.hasSemaphore {
		return nil
	}
	if p := c.locks.semaphores[l]; p.named > 0 {
		return p
	}
	return nil
}

func (t *acquireOptions) isSemaphore() bool { return t != nil && t.permits != 0 }

// joins counts in a hold, which takes its weight, or the last waiter, which only names the permits, or wants to have alone what it shares.
func (c *Core) joins(l *lock, t *acquireOptions, holds bool) {
	if err := c.register(l, t, holds); err != nil { // G1
		panic(err)
	}
}

func (c *Core) register(l *lock, t *acquireOptions, holds bool) error {
	if !t.isSemaphore() {
		if !holds && t.replaces() != 0 {
			c.locks.upgrades[l] = l.waiters.last
		}
		return nil
	}
	p := c.locks.semaphores[l]
	if p == nil {
		p = &semaphore{}
		c.locks.semaphores[l], l.hasSemaphore = p, true
	}
	if p.named == 0 {
		p.total = t.permits
	}
	p.named++
	if p.total != t.permits || holds && t.weight > p.total-p.taken {
		return broken("the lock %q has %d permits, %d are taken, and one who names %d takes %d", l.name, p.total, p.taken, t.permits, t.weight)
	}
	if holds {
		p.taken += t.weight
	}
	return nil
}

// leaves counts it out again.
func (c *Core) leaves(l *lock, t *acquireOptions, holds bool) {
	p := c.locks.semaphores[l]
	p.named--
	if holds {
		p.taken -= t.weight
	}
	if p.named < 0 || p.taken > p.total {
		panic(broken("the lock %q has %d permits, %d are taken by %d holders and waiters", l.name, p.total, p.taken, p.named))
	}
}

// otherPermits refuses an acquire that would share the lock in another way than those who share it or wait to.
func (c *Core) otherPermits(l *lock, op *dlmv1.Acquire) rejection {
	if op.Mode != dlmv1.Mode_MODE_SHARED {
		return rejection{}
	}
	theirs := uint64(0)
	if p := c.semaphoreOf(l); p != nil {
		theirs = p.total
	} else if h := l.holds.head(); h != nil && h.options.get().suspended.permits != 0 && !h.revoked && op.Replaces == 0 {
		theirs = h.options.suspended.permits // a waiter with another number would make the downgrade fail
	} else if op.Permits == 0 || !l.shared() {
		return rejection{}
	}
	if theirs == op.Permits {
		return rejection{}
	}
	return rejection{reason: dlmv1.Reason_REASON_OTHER_PERMITS, limit: theirs, detail: fmt.Sprintf(
		"this acquire names %s, and those who share the lock or wait to have named %s", permitsText(op.Permits), permitsText(theirs))}
}

func permitsText(n uint64) string {
	switch n {
	case 0:
		return "no number of permits"
	case 1:
		return "1 permit"
	}
	return fmt.Sprintf("%d permits", n)
}

// shared says whether somebody shares the lock or waits to.
func (l *lock) shared() bool {
	if h := l.holds.last; h != nil && h.mode == dlmv1.Mode_MODE_SHARED {
		return true
	}
	for w := range l.waiters.all() {
		if w.mode == dlmv1.Mode_MODE_SHARED {
			return true
		}
	}
	return false
}

func checkPermits(m *dlmv1.Acquire) rejection {
	switch {
	case m.Permits == 0 && m.Weight == 0:
	case m.Permits == 0:
		return invalid("a weight of %d needs a number of permits that it is a part of", m.Weight)
	case m.Mode != dlmv1.Mode_MODE_SHARED:
		return invalid("an exclusive hold takes the whole lock: only shared ones have permits")
	case m.Weight > m.Permits:
		return invalid("a weight of %d is never granted by a lock that has %s", m.Weight, permitsText(m.Permits))
	}
	return rejection{}
}

// checkCounted compares a lock's permits with its holds and waiters.
func (c *Core) checkCounted(l *lock) error {
	var got semaphore
	see := func(t *acquireOptions, mode dlmv1.Mode, holds bool) error {
		if was := t.get().suspended; was != (share{}) && (!holds || mode == dlmv1.Mode_MODE_SHARED || was.weight == 0 || was.weight > was.permits) {
			return broken("the lock %q: mode %v, with %d of %d permits suspended", l.name, mode, was.weight, was.permits)
		}
		if !t.isSemaphore() {
			if got.named > 0 && mode == dlmv1.Mode_MODE_SHARED {
				return broken("the lock %q is shared with %d permits and without", l.name, got.total)
			}
			return nil
		}
		if mode != dlmv1.Mode_MODE_SHARED || t.weight == 0 || t.weight > t.permits || got.named > 0 && got.total != t.permits {
			return broken("the lock %q: mode %v, %d of %d permits; others have named %d", l.name, mode, t.weight, t.permits, got.total)
		}
		got.total = t.permits
		got.named++
		if holds {
			got.taken += t.weight
		}
		return nil
	}
	for h := range l.holds.all() {
		if err := see(h.options, h.mode, true); err != nil {
			return err
		}
	}
	for w := range l.waiters.all() {
		if err := see(w.options, w.mode, false); err != nil {
			return err
		}
	}
	if got.taken > got.total {
		return broken("the lock %q has %d permits, and %d are taken", l.name, got.total, got.taken) // G1
	}
	p := c.locks.semaphores[l]
	if l.hasSemaphore != (p != nil) || (p == nil || p.named == 0) != (got.named == 0) || got.named > 0 && got != *p {
		return broken("the lock %q: %+v permits, by its holders and waiters %+v", l.name, p, got)
	}
	return nil
}
