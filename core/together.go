package core

import (
	"fmt"
	"iter"
	"slices"
	"strings"

	dlmv1 "dlm/api/dlm/v1"
)

// An acquire of several locks waits in the queue of each of them, and takes all its places in one entry:
//
//	a   x1 -> y1          x and y want a and b, z only b. Places are given out in ascending order, so the waiter that came first of
//	b   x2 -> y2 -> z     all has nobody before it in any queue: no circle of acquires waits for itself.
//
// It is granted when it is first in all its queues and could have each lock. Until then it keeps its places, also in the queue of a lock
// that is free: whoever let others pass there might never see all its locks free at once.
//
// Its waiters lie side by side in their session's list, under one sequence, whose slot has the first of them. So nothing else need be
// remembered, nor written to snapshots.

// mostTogether is how many locks one acquire may name. The lock table stands still while they are granted, and the answer names them all.
const mostTogether = 256

func (c *Core) checkAlso(m *dlmv1.Acquire) rejection {
	if len(m.Also) == 0 {
		return rejection{}
	}
	if n := len(m.Also) + 1; n > mostTogether {
		return invalid("the acquire names %d locks, at most %d can be granted together", n, mostTogether)
	}
	for _, name := range m.Also {
		if f := c.checkLock(name); f.reason != dlmv1.Reason_REASON_OK {
			return f
		}
	}
	names := namesOf(m)
	slices.Sort(names)
	for i := 1; i < len(names); i++ {
		if names[i] == names[i-1] {
			return invalid("the acquire names the lock %q twice", names[i])
		}
	}
	return rejection{}
}

// namesOf are the locks that an acquire is about.
func namesOf(m *dlmv1.Acquire) []string {
	return append(append(make([]string, 0, 1+len(m.GetAlso())), m.GetLock()), m.GetAlso()...)
}

// acquireAll grants several locks, refuses them, or queues the request (nil).
func (c *Core) acquireAll(s *session, at *slot, seq uint64, op *dlmv1.Acquire) *dlmv1.Answer {
	names, asked := namesOf(op), optionsOf(op)
	locks := make([]*lock, len(names))
	unused, taken, full := uint64(0), "", false
	for i, name := range names {
		l := c.locks.byName[name]
		if locks[i] = l; l == nil {
			unused++
			continue
		}
		if f := c.conflict(s, l, op); f.reason != dlmv1.Reason_REASON_OK {
			f.detail = fmt.Sprintf("%q: %s", name, f.detail)
			a := c.reject(s, seq, f)
			if f.reason == dlmv1.Reason_REASON_ALREADY_HELD {
				a.Holds = []*dlmv1.Hold{{Lock: name, Token: f.token}}
			}
			return a
		}
		if taken == "" && (l.waiters.n > 0 || l.delay != nil || !c.compatible(l, op.Mode, &asked)) {
			taken = name
		}
		full = full || uint64(l.waiters.n) >= c.limits.WaitersPerLock
	}
	if n := uint64(s.holds.n + s.waits.n + len(s.unblocked)); n+uint64(len(names)) > c.limits.HoldsPerSession {
		return c.reject(s, seq, rejection{reason: dlmv1.Reason_REASON_LIMIT, limit: c.limits.HoldsPerSession, detail: fmt.Sprintf(
			"the session holds or waits for %d locks (revoked ones count until they are confirmed) and asks for %d more, at most %d are allowed",
			n, len(names), c.limits.HoldsPerSession)})
	}
	has, what := c.locksCharged(s, locks...)
	if f := c.spentTogether(s, len(names), has, c.quotaFor(s.who).locks, what); f.reason != dlmv1.Reason_REASON_OK {
		return c.reject(s, seq, f)
	}
	if n := uint64(len(c.locks.byName)); unused > 0 && n+unused > c.limits.Locks {
		return c.reject(s, seq, rejection{reason: dlmv1.Reason_REASON_LIMIT, limit: c.limits.Locks, detail: fmt.Sprintf(
			"%d locks are in use and the acquire needs %d more, at most %d may be", n, unused, c.limits.Locks)})
	}
	if taken != "" && op.WaitNanos != nil && *op.WaitNanos == 0 {
		return c.reject(s, seq, rejection{
			reason: dlmv1.Reason_REASON_NOT_ACQUIRED, detail: fmt.Sprintf("the lock %q is held, waited for, or in lock-delay", taken),
		})
	}
	if taken != "" && full {
		return c.reject(s, seq, limitReached(c.limits.WaitersPerLock, "%d wait for one of the locks, at most %d may", c.limits.WaitersPerLock))
	}
	if taken != "" {
		if f := c.spentTogether(s, len(names), s.usage.hasWaiters(), c.quotaFor(s.who).waiters, "acquires that wait"); f.reason != dlmv1.Reason_REASON_OK {
			return c.reject(s, seq, f)
		}
	}
	asks := make([]waiter, len(names))
	for i, name := range names {
		if locks[i] == nil {
			locks[i] = c.locks.add(name)
			locks[i].imageEpoch = c.imageEpoch
		}
		asks[i] = waiter{lock: locks[i], session: s, sequence: seq, mode: op.Mode, options: c.locks.newOptions(asked)}
	}
	c.locks.assertIndexed()
	if taken == "" {
		return c.grantAll(asks)
	}
	for i := range asks {
		asks[i].multiLock = true
		c.enqueue(&asks[i], at, op)
	}
	at.waiter = c.firstOf(at.waiter)
	return nil
}

// spentTogether refuses a client several more of something.
func (c *Core) spentTogether(s *session, more, has int, a quotaLimit, what string) rejection {
	if s.usage == nil || a.max == 0 || uint64(has+more) <= a.max {
		return rejection{}
	}
	return rejection{reason: dlmv1.Reason_REASON_LIMIT, limit: a.max, detail: fmt.Sprintf(
		"%q has %d %s and asks for %d more, and its quota is %d (line %d of the rights)", clientName(s.who), has, what, more, a.max, a.line)}
}

func (u *usage) hasWaiters() int {
	if u == nil {
		return 0
	}
	return u.waits
}

// conflict says what of the lock keeps the session from asking for it.
func (c *Core) conflict(s *session, l *lock, op *dlmv1.Acquire) rejection {
	if h := l.holdOf(s); h != nil && !(op.Several && h.mode == dlmv1.Mode_MODE_SHARED) {
		return rejection{reason: dlmv1.Reason_REASON_ALREADY_HELD, token: h.token, detail: "the session holds the lock already"}
	}
	if w := l.waiterOf(s); w != nil && !(op.Several && w.mode == dlmv1.Mode_MODE_SHARED) {
		return rejection{reason: dlmv1.Reason_REASON_ALREADY_WAITING, detail: "the session waits for the lock already"}
	}
	return c.otherPermits(l, op)
}

// grantAll turns the parts of an acquire, which are in no queue, into holds.
func (c *Core) grantAll(parts []waiter) *dlmv1.Answer {
	first := c.grant(&parts[0])
	first.Holds = append(make([]*dlmv1.Hold, 0, len(parts)), holdMessage(parts[0].lock.holds.last))
	for i := range parts[1:] {
		c.grant(&parts[1+i])
		first.Holds = append(first.Holds, holdMessage(parts[1+i].lock.holds.last))
	}
	return first
}

func holdMessage(h *hold) *dlmv1.Hold {
	return &dlmv1.Hold{Lock: h.lock.name, Mode: h.mode, Token: h.token, HoldDeadline: h.deadline()}
}

// firstOf is the first waiter of an acquire.
func (c *Core) firstOf(w *waiter) *waiter {
	for w.multiLock {
		before := w.inSession.prev
		if before == nil || before.sequence != w.sequence {
			break
		}
		w = before
	}
	return w
}

// parts are all waiters of an acquire. The visitor may take out the one that it is given.
func (c *Core) parts(w *waiter) iter.Seq[*waiter] {
	return func(yield func(*waiter) bool) {
		sequence := w.sequence
		for at := c.firstOf(w); at != nil && at.sequence == sequence; {
			next := at.inSession.next
			if !yield(at) {
				return
			}
			at = next
		}
	}
}

// allAvailable says whether nothing but time keeps an acquire of several from its locks. Its place in the queue of l does not count.
func (c *Core) allAvailable(l *lock, w *waiter) bool {
	for p := range c.parts(w) {
		if !c.available(p.lock, p) || p.lock != l && c.next(p.lock) != p {
			return false
		}
	}
	return true
}

// grantParts grants an acquire that waits for several locks. Their queues may move up: joined has them.
func (c *Core) grantParts(w *waiter) (token uint64) {
	w = c.firstOf(w)
	var parts []waiter
	for p := range c.parts(w) {
		c.locks.joined = append(c.locks.joined, p.lock)
		part := *p
		c.unlink(p)
		part.timer = nil
		parts = append(parts, part)
		if p != w {
			c.locks.spareWaiters.put(p)
		}
	}
	a := c.grantAll(parts)
	c.answerWaiter(w, a)
	c.locks.spareWaiters.put(w)
	return a.Token
}

// serveJoined serves the locks that were granted together with l, and those that this moves, until nothing moves any more. Then it tells the
// new holders of those who wait.
func (c *Core) serveJoined(l *lock, before uint64) {
	for i := 0; i < len(c.locks.joined); i++ {
		c.serveQueue(c.locks.joined[i])
	}
	all := append(c.locks.joined, l)
	slices.SortFunc(all, func(a, b *lock) int { return strings.Compare(a.name, b.name) })
	for _, l := range slices.Compact(all) {
		if l.waiters.n > 0 {
			c.contended(l, before)
		}
		c.sweep(l)
	}
	clear(all)
	c.locks.joined = all[:0]
}

// dequeueAll takes an acquire of several locks out of all queues, and serves them. Its records are not used again: who takes many out at once may
// come to another one of them later, see gone.
func (c *Core) dequeueAll(w *waiter, reason dlmv1.Reason) {
	var left []*lock
	for p := range c.parts(w) {
		left = append(left, p.lock)
		c.waiterEvent(EventGaveUp, p, reason)
		c.unlink(p)
		c.locks.freeOptions(p.options)
		p.options, p.id = nil, 0
	}
	for _, l := range left {
		c.serve(l)
	}
}

// gone says whether the acquire of several locks that this waiter was a part of waits no longer.
func (w *waiter) gone() bool { return w.multiLock && w.id == 0 }

// entitled says whether the client still has the right to all that its acquire waits for. If not it is about to be refused, and must not be granted
// a lock because others leave their queues first: an acquire of several leaves all of them at once.
func (c *Core) entitled(w *waiter) bool {
	for p := range c.parts(w) {
		if c.authorize(p.session.who, need{verb: verbOf(p.mode), name: p.lock.name}).reason != dlmv1.Reason_REASON_OK {
			return false
		}
	}
	return true
}

// stillHeldOf is stillHeld for an acquire of several locks: it names those that are held under it.
func (c *Core) stillHeldOf(s *session, sequence uint64, op *dlmv1.Acquire) *dlmv1.Answer {
	a, asked := c.reply(s, sequence, dlmv1.Reason_REASON_OK), optionsOf(op)
	for i, name := range namesOf(op) {
		l := c.locks.byName[name]
		if l == nil {
			continue
		}
		h := l.grantedBy(s, sequence)
		if h == nil || h.mode != op.Mode || !h.options.get().same(&asked) {
			continue
		}
		if i == 0 {
			a.Token, a.HoldDeadline = h.token, h.deadline()
		}
		a.Holds = append(a.Holds, holdMessage(h))
	}
	if len(a.Holds) == 0 {
		return nil
	}
	return a
}

// lockCount is how many locks the waiter's acquire waits for; 0 = the one.
func (c *Core) lockCount(w *waiter) (n uint64) {
	if w.multiLock {
		for range c.parts(w) {
			n++
			c.scanned++
		}
	}
	return n
}

// markMultiLock notes that a restored waiter, the last one of its session so far, is one of several of its acquire.
func (w *waiter) markMultiLock() {
	if before := w.inSession.prev; before != nil && before.sequence == w.sequence {
		before.multiLock, w.multiLock = true, true
	}
}

// checkBound checks what an acquire of several locks counts on.
func checkBound(s *session) (acquires int, err error) {
	for w := range s.waits.all() {
		before, after := w.inSession.prev, w.inSession.next
		joins, goesOn := before != nil && before.sequence == w.sequence, after != nil && after.sequence == w.sequence
		if w.multiLock != (joins || goesOn) {
			return 0, broken("session %d: waiter %d is one of several: %v, and its neighbours say otherwise", s.id, w.id, w.multiLock)
		}
		if joins && (before.lock == w.lock || before.mode != w.mode || before.since != w.since || before.timer.stamp() != w.timer.stamp()) {
			return 0, broken("session %d: the waiters %d and %d are of one acquire, and do not go together", s.id, before.id, w.id)
		}
		if !joins {
			acquires++
		}
	}
	return acquires, nil
}
