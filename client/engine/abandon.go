package engine

import (
	"fmt"
	"slices"
	"time"

	dlmv1 "dlm/api/dlm/v1"
)

// A call can end without an answer, because its caller abandons it or its deadline passes. Its request
// may take effect all the same. This file therefore releases the locks and closes the sessions that no
// caller will ever know about (G8).

// abandonedOpenWait is the least time for which the engine awaits the answer to an abandoned Open.
const abandonedOpenWait = 30 * time.Second

// Abandon ends a call with ErrAbandoned. A lock or a session that the call got, or may still get,
// is released in the background. Abandon does nothing if Flush has already returned the completion.
func (e *Engine) Abandon(now time.Duration, id Call) {
	e.advance(now)
	if c := e.calls.get(id); c != nil {
		e.abandon(c, ErrAbandoned)
		return
	}
	i := slices.IndexFunc(e.done, func(d Completion) bool { return d.Call == id })
	if i >= 0 && e.done[i].Err == nil {
		e.undo(i)
	}
}

// undo reverses the successful completion e.done[i] if it opened a session or acquired locks.
func (e *Engine) undo(i int) {
	d := e.done[i]
	s := e.sessions[d.Session]
	switch {
	case s == nil:
		return
	case d.opened && s.err == nil:
		s.close(lossError(ErrSessionClosed, "abandoned"), nil)
	case !d.locked:
		return
	case len(d.Answer.GetHolds()) > 1:
		for _, granted := range d.Answer.GetHolds() {
			if h := s.usedHold(granted.GetToken()); h != nil {
				s.dropUser(h)
			}
		}
	default:
		h := s.usedHold(max(d.Answer.GetToken(), d.Again)) // one of the two is 0
		if h == nil {
			return // already lost and released
		}
		s.dropUser(h)
	}
	e.done[i] = Completion{Call: d.Call, Session: d.Session, Err: ErrAbandoned}
}

// abandon ends a pending call without an answer, and cleans up after its request.
func (e *Engine) abandon(c *call, why error) {
	r := c.req
	if r != nil && r.refusal != nil {
		why = fmt.Errorf("%w; last refused: %w", why, r.refusal)
	}
	if c.kind == callLock && (r == nil || r.behindOwn) {
		// The usual cause is a caller that waits for its own hold.
		why = fmt.Errorf("%w while queued behind another hold or call of the same session", why)
	}
	switch {
	case c.kind == callLock && r == nil:
		e.sessions[c.session].leaveQueue(c)
	case c.kind == callChange && r == nil:
		e.sessions[c.session].removeDeferred(c)
	case c.kind == callLock, c.kind == callChange:
		r.s.abandonAcquire(r)
	case c.kind == callOpen && r.sent:
		// The session may exist. It is closed if the answer still arrives, and otherwise expires.
		r.call = nil
		r.state = stateSent
		e.uncountOpen(r)
		e.timers.arm(&r.timer, r, e.now+max(c.options.TTL, abandonedOpenWait))
	case c.kind == callUnlock:
		r.call = nil // the release continues
	case c.kind == callClose:
		r.call = nil // the Close continues while e.ended remembers the session
		if !e.ended.has(c.session) {
			r.s.stopClosing()
		}
	case r.adoption != nil:
		r.adoption.abort(why)
	case c.kind == callDo && r.sent:
		r.s.abandonSent(r)
	default:
		e.dropRequest(r)
	}
	e.complete(c, Completion{Session: c.session, Err: why})
}

// abandonSent stops retrying a request such as an append, of which a copy may still be in flight. If
// such requests were retried while a full disk refuses them, they would fill the session's window.
func (s *session) abandonSent(r *request) {
	s.abandoned = max(s.abandoned, r.sequence)
	if h := s.findHold(fenceOf(r.op)); h != nil {
		h.abandonPendingLimit(r)
	}
	s.remove(r)
}

// abandonAcquire withdraws an acquire. One that was sent is cancelled, and released if it turns out
// to have been granted. It is not sent again, but stays awaited until its outcome is known.
func (s *session) abandonAcquire(r *request) {
	r.call = nil
	s.wakeLocksOf(r)
	if r.state == stateDone {
		return // a granted change, which the next Flush applies
	}
	if !r.sent {
		s.dropUnsentAcquire(r)
		return
	}
	s.e.timers.disarm(&r.timer)
	r.state = stateSent
	r.cancel = &request{kind: kindCancel, class: classRelease, target: r, op: &dlmv1.Request{
		Op: &dlmv1.Request_Cancel{Cancel: &dlmv1.Cancel{Sequence: r.sequence}},
	}}
	s.submit(r.cancel)
}

func (s *session) dropUnsentAcquire(r *request) {
	s.remove(r)
	if r.replaces != nil {
		s.finishChange(r)
		return
	}
	for _, acq := range r.allAcquisitions() {
		acq.forgetAcquire()
	}
	s.settleAcquisitions(r)
}

// onCancelAnswer handles the outcome of an abandoned acquire, which the answer to its cancel reports.
func (s *session) onCancelAnswer(r *request, a *dlmv1.Answer) {
	acquire := r.target
	if acquire.state == stateDone {
		return // its own answer came first
	}
	s.remove(acquire)
	granted := a.GetReason() == dlmv1.Reason_REASON_OK && a.GetCancelled() == dlmv1.Reason_REASON_OK
	switch {
	case acquire.replaces != nil:
		if granted && len(a.GetHolds()) == 1 {
			s.onChangeGranted(acquire, a)
		} else {
			s.finishChange(acquire)
		}
	case acquire.acquisitions != nil:
		for _, acq := range acquire.acquisitions {
			acq.endAcquire()
		}
		if granted {
			s.releaseAcquisitions(acquire.acquisitions, a.GetHolds())
		}
		s.settleAcquisitions(acquire)
	default:
		acquire.acquisition.endAcquire()
		if granted {
			s.releaseAcquisition(acquire.acquisition, a.GetToken())
		}
		s.settleAcquisition(acquire.acquisition)
	}
}
