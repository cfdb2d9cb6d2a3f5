package core

import "dlm/core/internal/invariant"

// The index of contended locks lets a read rank waits without visiting the other locks. It changes
// only when a queue begins or ends, so an uncontended acquire never touches it.

// pushWaiter appends a waiter to its lock's queue.
func (c *Core) pushWaiter(w *waiter) {
	t := &c.locks
	if w.lock.waiters.Len == 0 {
		t.contended.Add(w.lock)
	}
	w.lock.waiters.Push(w)
	if n := c.namedOf(w.lock.name); n != nil {
		n.queue.Push(w.id, w.options.demand(), w)
	}
}

// removeWaiter removes a waiter from its lock's queue.
func (c *Core) removeWaiter(w *waiter) {
	t := &c.locks
	w.lock.waiters.Remove(w)
	if w.lock.waiters.Len == 0 {
		t.contended.Remove(w.lock)
	}
	if n := c.namedOf(w.lock.name); n != nil {
		n.queue.Remove(w.id)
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
