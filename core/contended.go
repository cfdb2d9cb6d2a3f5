package core

import "dlm/core/internal/invariant"

// The index of contended locks lets a read rank waits without visiting the other locks. It changes
// only when a queue begins or ends, so an uncontended acquire never touches it.

// pushWaiter appends a waiter to its lock's queue.
func (t *lockTable) pushWaiter(w *waiter) {
	if w.lock.waiters.Len == 0 {
		t.contended.Add(w.lock)
	}
	w.lock.waiters.Push(w)
}

// removeWaiter removes a waiter from its lock's queue.
func (t *lockTable) removeWaiter(w *waiter) {
	w.lock.waiters.Remove(w)
	if w.lock.waiters.Len == 0 {
		t.contended.Remove(w.lock)
	}
}

func (c *Core) checkContended() error {
	if _, err := c.locks.contended.Check("contended locks'"); err != nil {
		return err
	}
	waiters := 0
	for l := range c.locks.contended.From("") {
		if l.waiters.Len == 0 {
			return invariant.Broken("lock %q has no waiter, but is indexed as contended", l.name)
		}
		waiters += l.waiters.Len
	}
	if waiters != c.waiting {
		return invariant.Broken("the contended locks have %d of the %d waiters", waiters, c.waiting)
	}
	return nil
}
