package engine

import (
	"slices"
	"time"
)

// Each Flush tries the first call of every local queue. So the code that frees a lock, makes room or
// learns of an upgrade need not know which calls that unblocks. Locks without a queue cost nothing.

// localQueue is an entry of Engine.queues.
type localQueue struct {
	session *session
	lock    *lock
}

// serveQueues sends every queued call that can be sent.
func (e *Engine) serveQueues(now time.Duration) {
	for e.serveEachQueue(now) {
	}
	e.queuesServed = true
}

// serveEachQueue visits each queue once, and reports whether that may have unblocked an earlier one.
// A queue that has sent a call moves to the end, so that locks take turns at the session's room.
func (e *Engine) serveEachQueue(now time.Duration) (again bool) {
	listed, kept := len(e.queues), 0
	for _, q := range e.queues[:listed] {
		s, l := q.session, q.lock
		if s.err != nil {
			continue // its calls have failed
		}
		sent, multiLock := s.serveQueue(now, l)
		again = again || multiLock
		switch {
		case len(l.queue) == 0:
			l.listed = false
			s.deleteIfUnused(l)
		case sent:
			e.queues = append(e.queues, q)
		default:
			e.queues[kept] = q
			kept++
		}
	}
	e.queues = slices.Delete(e.queues, kept, listed)
	return again
}

// serveQueue sends a lock's queued calls in order, until one has to wait. It reports whether it has sent
// any, and whether one of them has left other queues too.
func (s *session) serveQueue(now time.Duration, l *lock) (sent, multiLock bool) {
	for len(l.queue) > 0 {
		switch c := l.queue[0]; {
		case isMultiLock(c.acquire) && s.canAcquireAll(c):
			s.sendAcquireAll(now, c)
			multiLock = true
		case !isMultiLock(c.acquire) && s.canSend(l, c):
			l.queue = slices.Delete(l.queue, 0, 1)
			s.sendAcquire(now, l, c)
		default:
			return sent, multiLock
		}
		sent = true
	}
	return sent, multiLock
}

// mayHaveCallsToServe reports whether an input since the last Flush may have unblocked a queued call.
func (e *Engine) mayHaveCallsToServe() bool { return !e.queuesServed && len(e.queues) > 0 }

// Overlooked returns a lock for which a call waits in the client although it could be sent. Directly
// after a Flush there must be none. It is meant for tests, and examines every pending call.
func (e *Engine) Overlooked() (lock string, found bool) {
	for _, c := range e.calls.byPlace {
		if c != nil && c.kind == callLock && c.req == nil && e.sessions[c.session].canAcquireAll(c) {
			return c.acquire.GetLock(), true
		}
	}
	return "", false
}
