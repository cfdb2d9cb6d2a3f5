package core

import (
	"strconv"
	"time"

	dlmv1 "dlm/api/dlm/v1"
)

// This file writes the text that says why a try (an acquire that must not wait) or a wait has failed.
// If clients looked that up instead, it would double their requests, and could name a later holder. The
// text names only the acquire's own locks, and never a hold's value. So it reveals nothing secret: the
// permission to acquire a lock includes the permission to read it, and a waiter that loses its
// permission is rejected at once.
//
// The text is stored with the response, so snapshots contain it, although the Hash leaves it out. A new
// text depends on the entry's version, so that an older entry replays with the text that it had.

const (
	maxQuotedLabel  = 256 // bounds the bytes that a label adds to a stored response
	maxCountedAhead = 100 // bounds the work of a timeout in a long queue
)

// refuseTry rejects a try that cannot have a lock. w describes it, and is not queued.
func (c *Core) refuseTry(w waiter, asked acquireOptions) *dlmv1.Answer {
	w.options = c.locks.newOptions(asked)
	defer c.locks.freeOptions(w.options)
	a := c.reply(w.session, w.sequence, dlmv1.Reason_REASON_NOT_ACQUIRED)
	var buffer [128]byte
	a.Detail = string(c.appendObstacle(appendLockName(buffer[:0], &w), &w))
	return a
}

// refuseWait rejects an acquire whose wait timeout has passed, while it is still queued.
func (c *Core) refuseWait(w *waiter) *dlmv1.Answer {
	a := c.reply(w.session, w.sequence, dlmv1.Reason_REASON_WAIT_TIMEOUT)
	a.Detail = "the lock was not granted within the wait timeout"
	for part := range c.parts(w) {
		if obstacle := c.appendObstacle(nil, part); len(obstacle) > 0 {
			a.Detail = string(appendLockName(nil, part)) + "still " + string(obstacle)
			break
		}
	}
	return a
}

// appendLockName says which lock of several is in the way.
func appendLockName(b []byte, w *waiter) []byte {
	if !w.multiLock {
		return b
	}
	b = strconv.AppendQuote(append(b, "lock "...), w.lock.name)
	return append(b, ": "...)
}

// appendObstacle says what keeps an acquire from one lock. It appends nothing if nothing does.
func (c *Core) appendObstacle(b []byte, w *waiter) []byte {
	l := w.lock
	if c.pausedFor(l.name, w.options) {
		return c.appendShortage(b, w)
	}
	if h := c.holdInTheWay(w); h != nil {
		b = c.appendHolder(b, h)
	} else if l.delay != nil {
		b = appendSpan(append(b, "in a lock-delay for another "...), c.timeUntil(l.delay.at))
	} else if ahead := c.waiterAhead(w); ahead != nil {
		b = appendSession(append(b, "behind "...), ahead.session)
		b = appendSpan(append(b, ", which has waited for "...), c.now-ahead.since)
	} else {
		return b
	}
	return c.appendPlace(appendWaiters(b, w), w)
}

// holdInTheWay returns the oldest hold that would keep an acquire out even if it were next, or nil.
func (c *Core) holdInTheWay(w *waiter) *hold {
	l := w.lock
	lacks := shortfall{allHolds: true, except: w.replaces()}
	p := c.pools.find(l.name)
	switch oldest := c.locks.anyHold(l); {
	case oldest == nil:
		return nil
	case p != nil && p.named != nil:
		lacks = p.named.shortfall(w.options.demand(), c.occupied(l))
	case w.replaces() != 0:
	case c.compatible(l, w.mode, w.options):
		return nil
	case p != nil && w.options.isSemaphore() && oldest.mode == dlmv1.Mode_MODE_SHARED:
		lacks = shortfall{slotsBelow: w.options.permits}
	}
	for h := range c.locks.allHolds(l) {
		if lacks.includes(h, p) {
			return h
		}
	}
	return nil
}

// waiterAhead returns a waiter that must be served before w, or nil.
func (c *Core) waiterAhead(w *waiter) *waiter {
	if n := c.namedOf(w.lock.name); n != nil {
		d := w.options.demand()
		if n.fits(d, c.unavailable(n, w.lock, w.id)) {
			return nil
		}
		return n.queue.Claimant(w.id, n.usable(d).Without(c.occupied(w.lock)))
	}
	if next := c.nextWaiter(w.lock); next != w {
		return next
	}
	return nil
}

func (c *Core) appendHolder(b []byte, h *hold) []byte {
	b = appendSession(append(b, "held by "...), h.session)
	b = appendSpan(append(b, " for "...), c.now-h.granted)
	switch {
	case h.kept():
		b = c.appendEnding(append(b, " ("...), h)
		b = appendSpan(append(b, "its minimum hold time ends in "...), c.timeUntil(h.deadline()))
		b = append(b, ')')
	case h.revoked:
		b = append(b, " (revoked, but not yet released)"...)
	}
	if others := c.locks.holdCount(h.lock) - 1; others > 0 {
		b = appendCount(append(b, ", "...), others, " other holder")
	}
	return b
}

// appendEnding says how the work under a kept hold has ended.
func (c *Core) appendEnding(b []byte, h *hold) []byte {
	switch {
	case c.before(detailedRefusals):
		return b
	case h.options.kept == keptLost:
		return append(b, "expired; "...)
	case h.exited():
		b = strconv.AppendUint(append(b, "finished, exit "...), uint64(h.options.exit.status), 10)
		return append(b, "; "...)
	}
	return append(b, "finished; "...)
}

// appendWaiters counts the waiters, without the acquire itself.
func appendWaiters(b []byte, w *waiter) []byte {
	n, noun := w.lock.waiters.Len, " waiter"
	if w.id != 0 {
		n, noun = n-1, " other waiter"
	}
	return appendCount(append(b, ", "...), n, noun)
}

// appendPlace counts the waiters ahead of a queued acquire, if there are any. An upgrade is ahead of all others.
func (c *Core) appendPlace(b []byte, w *waiter) []byte {
	next := c.nextWaiter(w.lock)
	if c.before(detailedRefusals) || w.id == 0 || next == w {
		return b
	}
	ahead := 1
	for other := w.lock.waiters.Head(); other != w && ahead < maxCountedAhead; other = other.inLock.Next {
		if other != next {
			ahead++
		}
	}
	b = append(b, " ("...)
	if ahead == maxCountedAhead {
		b = append(b, "at least "...)
	}
	return append(strconv.AppendInt(b, int64(ahead), 10), " ahead in the queue)"...)
}

func (c *Core) appendShortage(b []byte, w *waiter) []byte {
	p := c.pools.find(w.lock.name)
	var reasons []string
	var more bool
	if p.named == nil {
		reasons, more = p.reasonsBelow(w.options.permits)
	} else {
		reasons, more = p.listReasons(p.named.queue.Matches(w.options.demand()).Has)
	}
	b = append(b, "too few of the slots that it can use are in service"...)
	if len(reasons) > 0 {
		b = append(append(b, "; disabled for "...), quoteAll(reasons)...)
	}
	if more {
		b = append(b, " and other reasons"...)
	}
	return b
}

func appendSession(b []byte, s *session) []byte {
	if s.label == "" {
		return append(b, "a session without a label"...)
	}
	return strconv.AppendQuote(b, cutText(s.label, maxQuotedLabel))
}

// timeUntil returns the time left until a deadline. That is 0 for a deadline that has passed in this
// entry, but whose timer fires after that of the wait timeout.
func (c *Core) timeUntil(deadline uint64) uint64 { return deadline - min(deadline, c.now) }

// appendSpan appends whole seconds, or milliseconds for a shorter time.
func appendSpan(b []byte, nanos uint64) []byte {
	span, unit := time.Duration(nanos), time.Second
	if span < time.Second {
		unit = time.Millisecond
	}
	return append(b, span.Truncate(unit).String()...)
}

func appendCount(b []byte, n int, noun string) []byte {
	b = append(strconv.AppendInt(b, int64(n), 10), noun...)
	if n != 1 {
		b = append(b, 's')
	}
	return b
}
