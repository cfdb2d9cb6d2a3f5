package core

import (
	"iter"
	"slices"

	dlmv1 "dlm/api/dlm/v1"
	"dlm/core/internal/permission"
)

// lockInfo describes a lock, which may be free. It lists the holders, and then the waiters if asked
// to, after those that the client already has. It stops at about maxBytes, but lists at least one.
// It also returns the estimated size.
func (c *Core) lockInfo(from *dlmv1.GetLock, maxBytes int, withWaiters bool) (info *dlmv1.LockInfo, size int) {
	l := c.locks.byName[from.GetLock()]
	info, size = c.lockHeader(from.GetLock(), l)
	if l == nil {
		return info, size
	}
	fits := func(item int) bool {
		size += item
		info.More = size > maxBytes && len(info.Holders)+len(info.Waiters) > 0
		return !info.More
	}
	holders := c.holderAfter(l, from)
	for h := holders.at(); h != nil; h = holders.at() {
		c.locks.skip(&holders, h)
		c.scanned++
		if !fits(len(h.session.label) + len(h.session.who) + len(h.options.get().value) + h.slotsBytes() + 64) {
			return info, size
		}
		info.Holders = append(info.Holders, holderInfo(h))
	}
	if !withWaiters {
		return info, size
	}
	for w := c.waiterAfter(l, from.GetAfterWaiter()); w != nil; w = w.inLock.Next {
		c.scanned++
		listed := c.waiterInfo(w)
		if !fits(len(w.session.label) + len(w.session.who) + len(listed.Selector) + len(listed.Matches) + 48) {
			return info, size
		}
		info.Waiters = append(info.Waiters, listed)
	}
	return info, size
}

// lockHeader describes a lock without its holders and waiters. l is nil if the lock is free.
func (c *Core) lockHeader(name string, l *lock) (info *dlmv1.LockInfo, size int) {
	info = &dlmv1.LockInfo{Lock: name}
	size = len(info.Lock) + 16 + c.addPoolInfo(info)
	if l == nil {
		return info, size
	}
	info.DelayedUntil = l.delayedUntil()
	if p := c.semaphoreOf(l); p != nil && info.Pool == nil {
		info.Permits, info.Taken = p.total, p.taken
	}
	return info, size
}

// briefLockInfo describes a lock with at most n holders and n waiters. The waiter that is served next
// comes first.
func (c *Core) briefLockInfo(l *lock, n int) (info *dlmv1.LockInfo, size int) {
	info, size = c.lockHeader(l.name, l)
	for h := range c.locks.allHolds(l) {
		if len(info.Holders) == n || size > listedLockBytes/2 {
			break
		}
		holder := holderInfo(h)
		info.Holders = append(info.Holders, holder)
		size += holder.SizeVT()
	}
	for w := range c.servingOrder(l) {
		if len(info.Waiters) == n || size > listedLockBytes {
			break
		}
		waiter := c.waiterInfo(w)
		info.Waiters = append(info.Waiters, waiter)
		size += waiter.SizeVT()
	}
	info.UnlistedHolders = uint64(c.locks.holdCount(l) - len(info.Holders))
	info.UnlistedWaiters = uint64(l.waiters.Len - len(info.Waiters))
	return info, size
}

// servingOrder iterates over a lock's waiters in the order in which they are served.
func (c *Core) servingOrder(l *lock) iter.Seq[*waiter] {
	return func(yield func(*waiter) bool) {
		next := c.nextWaiter(l)
		if next == nil || !yield(next) {
			return
		}
		for w := range l.waiters.All() {
			if w != next && !yield(w) {
				return
			}
		}
	}
}

func holderInfo(h *hold) *dlmv1.Holder {
	info := briefHolderInfo(h)
	info.Value, info.Slots = slices.Clone(h.options.get().value), h.slots()
	return info
}

// briefHolderInfo leaves out the value and the slots, which may be large.
func briefHolderInfo(h *hold) *dlmv1.Holder {
	s, options := h.session, h.options.get()
	info := &dlmv1.Holder{
		Session: s.id, Label: s.label, Who: permission.ClientName(s.who), SessionDeadline: s.deadline(),
		Mode: h.mode, Token: h.token, Granted: h.granted, HoldDeadline: h.deadline(), Revoked: h.revoked,
		Weight: options.weight, BeganUnixMillis: h.grantedDate,
	}
	if h.kept() {
		info.Kept, info.Expired = true, options.kept == keptLost
		info.SessionDeadline, info.ExitStatus = h.deadline(), h.exitStatus()
	}
	return info
}

func (c *Core) waiterInfo(w *waiter) *dlmv1.Waiter {
	s := w.session
	return &dlmv1.Waiter{
		Session: s.id, Label: s.label, Who: permission.ClientName(s.who),
		Mode: w.mode, Sequence: w.sequence, Since: w.since, WaitDeadline: w.timer.stamp(), Place: w.id,
		Weight: w.options.get().weight, Replaces: w.replaces(),
		Together: c.lockCount(w), SlotsBelow: c.slotsBelow(w),
		Selector: string(w.options.get().selector), Matches: c.matchesOf(w),
	}
}

// holderAfter returns the position at which the next page of holders begins.
func (c *Core) holderAfter(l *lock, from *dlmv1.GetLock) holdCursor {
	after := from.GetAfterHolder()
	switch {
	case from.GetAfterWaiter() != nil:
		return holdCursor{} // earlier pages have listed all holders
	case after == nil:
		return c.locks.firstHold(l)
	}
	return holdCursor{listed: c.listedHoldAfter(l, after), kept: c.locks.kept.after(l, after.GetToken())}
}

// listedHoldAfter returns the next hold that is not kept. It scans the lock only if the last holder of
// the previous page is not in its list.
func (c *Core) listedHoldAfter(l *lock, after *dlmv1.Holder) *hold {
	if s := c.sessions.byID[after.GetSession()]; s != nil {
		if h := l.byToken(s, after.GetToken()); h != nil {
			return h.inLock.Next
		}
	}
	first := l.holds.First
	for ; first != nil && first.token <= after.GetToken(); first = first.inLock.Next {
		c.scanned++
	}
	return first
}

// waiterAfter returns the first waiter of the next page. It scans the queue only if the last waiter of
// the previous page has gone. That scan is usually short, because those before it were granted first.
func (c *Core) waiterAfter(l *lock, after *dlmv1.Waiter) *waiter {
	first := l.waiters.First
	if after == nil {
		return first
	}
	if s := c.sessions.byID[after.GetSession()]; s != nil {
		at := s.window.find(after.GetSequence())
		stillWaits := at != nil && at.kind == slotWaiting
		if stillWaits && at.waiter.lock == l && at.waiter.id == after.GetPlace() {
			return at.waiter.inLock.Next
		}
	}
	for ; first != nil && first.id <= after.GetPlace(); first = first.inLock.Next {
		c.scanned++
	}
	return first
}
