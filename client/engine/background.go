package engine

import (
	"time"
)

// A background release is an Unlock whose caller does not wait for the answer. Its request is delayed
// briefly, so that it shares a frame, and so a round trip and an fsync, with the caller's next request.
// The delay ends when any call begins, when anything else is sent, and when the lock turns out to be
// contended.

// maxReleaseDelay bounds that delay. The API promises a millisecond, but timers fire late.
const maxReleaseDelay = 500 * time.Microsecond

// releaseDelay is the delay that all unsent background releases share.
type releaseDelay struct {
	timer timer // armed while releases are delayed
	over  bool  // the delay has ended, so a further release is sent at once
}

func (d *releaseDelay) expire(*Engine, time.Duration, *timer) { d.over = true }

// Release is like Unlock, but nobody waits for the answer. The call ends at once, with ErrAbandoned if a
// release request is still unanswered. Config.MaxCalls does not apply, since no caller could repeat the
// call.
func (e *Engine) Release(now time.Duration, session uint64, name string, token uint64) Call {
	c := &call{kind: callUnlock, session: session, started: e.advance(now)}
	e.calls.add(c)
	s := e.sessionFor(c)
	if s == nil {
		e.leaveRevokedSession(session, name, token)
		return c.id
	}
	h := s.findHold(name, token)
	s.unlock(c, name, token, 0)
	r := c.req
	if r == nil {
		return c.id
	}
	e.abandon(c, ErrAbandoned)
	if r.kind != kindRelease {
		return c.id
	}
	e.barrier.addRelease(r)
	s.wake(s.locks[name]) // see canFollowRelease
	if h != nil {
		h.inBackground = true
		e.delayRelease(r, h)
	}
	return c.id
}

// delayRelease lets the release of a hold wait, unless somebody is known to want the lock.
func (e *Engine) delayRelease(r *request, h *hold) {
	l := h.acquisition.lock
	if h.contended || len(l.queue) > 0 || l.acquiring() {
		return
	}
	d := &e.releaseDelay
	if d.over || r.state != stateReady {
		return
	}
	r.delayed = true
	if !d.timer.armed() {
		e.timers.arm(&d.timer, d, e.now+maxReleaseDelay)
	}
}

// holdsBack reports whether a ready request is a release that still waits.
func (e *Engine) holdsBack(r *request) bool { return r.delayed && e.releaseDelay.timer.armed() }

// endReleaseDelay makes the next Flush send the releases that wait.
func (e *Engine) endReleaseDelay() {
	if d := &e.releaseDelay; d.timer.armed() {
		e.timers.disarm(&d.timer)
		d.over = true
	}
}

// resetReleaseDelay is called when all releases that waited are sent.
func (e *Engine) resetReleaseDelay() {
	e.timers.disarm(&e.releaseDelay.timer)
	e.releaseDelay.over = false
}

// onContended handles the notice that an acquire waits for a token of the session.
func (s *session) onContended(name string, token uint64) {
	if h := s.findHold(name, token); h != nil {
		h.contended = true
		s.e.event(Event{Kind: EventContended, Session: s.id, Lock: name, Token: token})
	}
	if r := s.releases[token]; r != nil && r.delayed {
		s.e.endReleaseDelay()
	}
}

// canFollowRelease reports whether a try can be sent although a background release of its lock is
// unanswered. If the try is logged first, its refusal names the old token, and it is repeated after
// the release's answer. Other acquires wait behind the old hold on the server instead (behind.go).
func (s *session) canFollowRelease(l *lock, c *call) bool {
	if !isTry(c.acquire) || isMultiLock(c.acquire) || l.changing() {
		return false
	}
	for acq := range l.acquisitions(sharedAcquiring, sharedHeld, sharedLost, sharedLostGuarded, sharedReleasing) {
		r := s.releases[acq.releasing]
		releasing := r != nil && r.background
		if acq.busy() && !releasing {
			return false
		}
	}
	return true
}
