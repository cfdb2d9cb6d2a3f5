package core

import (
	"google.golang.org/protobuf/proto"

	dlmv1 "dlm/api/dlm/v1"
)

// A change of mode replaces a hold by another one of the same lock, in one instant: nobody else is granted the lock in between.
//
//	exclusive --at once--------------------------> shared        those who wait to share the lock join
//	shared    --once nobody else shares the lock--> exclusive     waits beside the queue, and is served before it
//
// A semaphore hold that is upgraded keeps its share suspended, and a downgrade that names no permits resumes it.
//
// Of two holders that want the lock alone each would wait for the other: so the second is refused. Whoever replaces a hold that ends
// meanwhile has nothing to replace, and is told why.

func checkReplaces(m *dlmv1.Acquire) rejection {
	switch {
	case m.Replaces == 0:
	case m.HoldLimitNanos != 0:
		return invalid("a change of mode leaves the hold limit as it is: renew the hold to change that")
	case len(m.Also) > 0:
		return invalid("an acquire of several locks cannot replace a hold: change the mode of one after the other")
	case m.Several:
		return invalid("an acquire that replaces a hold adds none: `several` has no meaning for it")
	case m.CancelWithCall:
		return invalid("a change of mode cannot be cancelled with its call: the hold that it replaces would be lost; send a cancel")
	}
	return rejection{}
}

// change replaces a hold, refuses to, or lets the request wait until nobody else has the lock (nil).
func (c *Core) change(s *session, at *slot, seq uint64, op *dlmv1.Acquire) *dlmv1.Answer {
	h, f := c.validHold(s, op.Lock, op.Replaces)
	if h == nil {
		return c.reject(s, seq, f)
	}
	l := h.lock
	if was := h.options.get().suspended; was.permits != 0 && op.Mode == dlmv1.Mode_MODE_SHARED && op.Permits == 0 {
		op = proto.CloneOf(op)
		op.Permits, op.Weight = was.permits, was.weight
	}
	up := c.locks.upgrades[l]
	switch {
	case h.mode == op.Mode:
		f = rejection{reason: dlmv1.Reason_REASON_ALREADY_HELD, token: h.token, detail: "the session's hold has that mode already"}
	case up != nil && up.session == s:
		f = rejection{reason: dlmv1.Reason_REASON_ALREADY_WAITING, detail: "the session waits to have the lock alone already"}
	case up != nil:
		f = rejection{reason: dlmv1.Reason_REASON_OTHER_UPGRADE, token: up.options.replaces(), detail: "another holder waits to have the lock alone: release this hold, or neither of you ever gets it"}
	default:
		f = c.otherPermits(l, op)
	}
	if f.reason != dlmv1.Reason_REASON_OK {
		return c.reject(s, seq, f)
	}
	w := waiter{lock: l, session: s, sequence: seq, mode: op.Mode, options: c.locks.newOptions(optionsOf(op))}
	if op.Mode == dlmv1.Mode_MODE_SHARED || c.available(l, &w) {
		a := c.replace(&w, op.Replaces)
		c.serveSince(l, a.Token-1)
		return a
	}
	if op.WaitNanos != nil && *op.WaitNanos == 0 {
		c.locks.freeOptions(w.options)
		return c.reject(s, seq, rejection{reason: dlmv1.Reason_REASON_NOT_ACQUIRED, detail: "others share the lock"})
	}
	if f := c.checkWaiterQuota(s); f.reason != dlmv1.Reason_REASON_OK && c.version >= Version3 {
		c.locks.freeOptions(w.options)
		return c.reject(s, seq, f)
	}
	c.enqueue(&w, at, op)
	return nil
}

// replace ends a hold and grants the acquire that takes its place, and is in no queue: what that does not name stays as it is. The caller serves
// the queue.
func (c *Core) replace(w *waiter, token uint64) *dlmv1.Answer {
	h := w.lock.byToken(w.session, token)
	if h == nil || h.revoked {
		panic(broken("the hold %d of the lock %q is to be replaced, and is none", token, w.lock.name))
	}
	c.holdEvent(EventReleased, h, dlmv1.Reason_REASON_OK, 0)
	if w.options == nil {
		w.options = c.locks.spareOptions.get()
	}
	old, t, until := h.options.get(), w.options, h.deadline()
	t.holdLimit = old.holdLimit
	if t.lockDelay == 0 {
		t.lockDelay = old.lockDelay
	}
	if len(t.value) == 0 {
		t.value = old.value
	}
	if t.permits == 0 {
		t.weight = 0
	}
	if c.version >= Version3 && old.isSemaphore() {
		t.suspended = share{old.permits, old.weight}
	}
	c.dropOnly(h, false)
	a := c.grant(w)
	// Its holder believes in the old hold until it hears of the new one: so that may not end earlier.
	h = w.lock.holds.last
	c.clearExpiry(h)
	if until != 0 {
		c.setExpiry(h, dueHold, until)
	}
	a.HoldDeadline = until
	a.Holds = []*dlmv1.Hold{holdMessage(h)}
	return a
}

// nothingToReplace answers the acquire that was to replace a hold which is no more, if there is one, and says whether.
func (c *Core) nothingToReplace(l *lock, token uint64) bool {
	if len(c.locks.upgrades) == 0 {
		return false
	}
	w := c.locks.upgrades[l]
	if w == nil || w.options.replaces() != token {
		return false
	}
	f := c.stale(w.session, l.name, token)
	c.answerWaiter(w, c.reject(w.session, w.sequence, f))
	c.waiterEvent(EventGaveUp, w, f.reason)
	c.unlink(w)
	c.locks.freeOptions(w.options)
	c.locks.spareWaiters.put(w)
	return true
}

// next is who is served next: who has the lock and waits to have it alone, or else the first in the queue.
func (c *Core) next(l *lock) *waiter {
	if len(c.locks.upgrades) > 0 {
		if w := c.locks.upgrades[l]; w != nil {
			return w
		}
	}
	return l.waiters.head()
}

// available says whether the lock itself lets the waiter have it.
func (c *Core) available(l *lock, w *waiter) bool {
	if l.delay != nil {
		return false
	}
	if token := w.options.replaces(); token != 0 { // nobody else has it, and the hold that goes on does not end at this very stamp
		h := l.byToken(w.session, token)
		return l.holds.n == 1 && h != nil && (h.deadline() == 0 || h.deadline() > c.now)
	}
	return c.compatible(l, w.mode, w.options)
}

// checkUpgrade checks who waits to have the lock alone.
func (c *Core) checkUpgrade(l *lock) error {
	var found *waiter
	for w := range l.waiters.all() {
		if w.options.replaces() == 0 {
			continue
		}
		h := l.byToken(w.session, w.options.replaces())
		if found != nil || h == nil || h.revoked || h.mode != dlmv1.Mode_MODE_SHARED || w.mode != dlmv1.Mode_MODE_EXCLUSIVE || w.multiLock {
			return broken("the lock %q: waiter %d is to replace hold %d, which is not there, or it is not the only one", l.name, w.id, w.options.replaces())
		}
		found = w
	}
	if c.locks.upgrades[l] != found {
		return broken("the lock %q: who waits to have it alone is not known", l.name)
	}
	return nil
}
