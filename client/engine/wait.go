package engine

import (
	"slices"
	"time"

	dlmv1 "dlm/api/dlm/v1"
)

// The server enforces the wait timeout of an acquire that it has. This file ends a limited wait
// everywhere else: in the client's queues, and while no server answers.

// waitEnd returns when the wait timeout of a call's acquire passes.
func (c *call) waitEnd(a *dlmv1.Acquire) time.Duration {
	return c.started + time.Duration(min(a.GetWaitNanos(), farAway/2))
}

// limitWait sets the deadline of a call with a wait timeout to Config.WaitGrace after that timeout,
// unless the caller's deadline is earlier.
func (c *call) limitWait(e *Engine, a *dlmv1.Acquire, deadline time.Duration) {
	if a.WaitNanos == nil || e.cfg.WaitGrace <= 0 {
		return
	}
	if end := c.waitEnd(a) + min(e.cfg.WaitGrace, farAway/2); deadline == 0 || end < deadline {
		c.hasGrace = true
		e.timers.arm(&c.deadline, c, end)
	}
}

// armWaitTimeout enforces a call's wait timeout, if it has one, while the call waits in the client.
// Once the acquire is sent, the server enforces it.
func (c *call) armWaitTimeout(e *Engine) {
	if c.acquire.GetWaitNanos() > 0 {
		e.timers.arm(&c.waitTimeout, c, c.waitEnd(c.acquire))
	}
}

// onWaitTimeout ends a call whose wait timeout has passed before its acquire could be sent.
func (e *Engine) onWaitTimeout(c *call) {
	s := e.sessions[c.session]
	if s == nil {
		return
	}
	if s.mayBeFreeInOutage(c.acquire) {
		return
	}
	why := &Error{Reason: dlmv1.Reason_REASON_WAIT_TIMEOUT}
	if c.req == nil {
		why.Detail = "queued behind other calls of the same session"
		s.leaveQueue(c)
	} else { // throttled
		why.Detail = c.req.refusal.Detail
		s.abandonAcquire(c.req)
	}
	e.complete(c, Completion{Session: c.session, Err: why})
}

// mayBeFreeInOutage reports whether the client is disconnected, and so cannot know that the lock is
// busy. The call must then not fail with a wait timeout. Its grace period or its deadline ends it
// instead.
func (s *session) mayBeFreeInOutage(a *dlmv1.Acquire) bool {
	return s.e.cfg.WaitGrace > 0 && !s.e.Linked() && !s.holdsAny(a)
}

// strandsTry reports whether a try in the local queue must fail because it would have to wait for the
// session's other callers. The try was queued only to await an answer, such as that of a release.
// Meanwhile another caller has got the lock, or a place in the server's queue.
func (s *session) strandsTry(l *lock, c *call) bool {
	if !isTry(c.acquire) || s.canSend(l, c) || s.awaitsEndOfRefusingHold(c) {
		return false
	}
	if s.inUse(l) {
		return true
	}
	for acq := range l.acquisitions(sharedAcquiring) {
		if r := acq.acquiring; r != nil && r.call != nil && r.placed {
			return s.e.Linked()
		}
	}
	return false
}

// holdsAny reports whether the application may be using one of the locks of an acquire.
func (s *session) holdsAny(a *dlmv1.Acquire) bool {
	return slices.ContainsFunc(lockNames(a), func(name string) bool {
		l := s.locks[name]
		return l != nil && s.inUse(l)
	})
}
