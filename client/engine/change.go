package engine

import (
	"slices"
	"time"

	dlmv1 "dlm/api/dlm/v1"
)

// changed is a hold that goes on under another token, as the server has answered. That takes place with the next Flush: until the caller has
// heard of the new token it speaks of the old one.
type changed struct {
	request *request
	hold    *dlmv1.Hold
	answer  *dlmv1.Answer
}

// Change replaces the hold a.Replaces by one of another mode. Until the server has answered the hold goes on as it was, also if nothing comes
// of the change. Then EventChanged has its new token. Giving up leaves the hold in the old mode or, with an EventChanged, in the new one.
//
// Several changes of one hold take place one after the other. Whoever is fenced by a token that the hold does not have any more is answered
// ErrStaleToken, and the hold goes on: then its new token is known already.
//
// Who asks for a shared hold in place of an exclusive one must not count on having the lock alone from the call on. While the hold has other users
// who do that fails with ErrAlreadyHeld.
func (e *Engine) Change(now, deadline time.Duration, session uint64, a *dlmv1.Acquire) Call {
	c, s, ok := e.newSessionCall(now, deadline, callChange, session)
	if !ok {
		return c.id
	}
	h := s.holds[a.GetReplaces()]
	if h == nil || h.lock.name != a.GetLock() {
		e.complete(c, Completion{Session: session, Err: &Error{Reason: dlmv1.Reason_REASON_STALE_TOKEN, Detail: "the session has no such hold"}})
		return c.id
	}
	if bad := tooLarge(len(a.GetLock()) + len(a.GetValue())); bad != "" {
		return e.invalid(c, bad)
	}
	c.acquire = a
	switch {
	case !h.changes():
		s.change(h, c)
	case isTry(a) && h.waitsToChange():
		e.complete(c, Completion{Session: session, Err: errOwn()})
	default:
		h.lock.postpone(later{hold: h, call: c})
		if a.GetWaitNanos() > 0 {
			c.armWait(e)
		}
	}
	return c.id
}

// change asks for a hold in the place of one that no other change is about.
func (s *session) change(h *hold, c *call) {
	if c.acquire.GetReplaces() != h.token { // launchHeldBack asks by c.acquire too
		c.acquire = copyOf(c.acquire)
		c.acquire.Replaces = h.token
	}
	a := c.acquire
	if why := h.inUse(); why != nil && a.GetMode() == dlmv1.Mode_MODE_SHARED && !h.lock.shared {
		s.e.complete(c, Completion{Session: s.id, Err: why})
		return
	}
	s.e.timers.disarm(&c.wait)
	h.delayed = h.delayed || a.GetLockDelayNanos() > 0
	a = h.lock.acquire(a, s.e.now-c.since)
	m := &acquireMessage{request: request{kind: kindAcquire, class: classOrdinary, own: true, s: s, call: c, lock: h.lock, replaces: h}}
	m.op.Acquire, m.message.Op = a, &m.op
	m.request.op = &m.message
	c.req = &m.request
	h.lock.cross()
	first := h.lock.withMore()
	first.more.changing = append(first.more.changing, c.req)
	s.e.start(c.req)
}

// onChanged takes the result of a change of mode.
func (s *session) onChanged(r *request, a *dlmv1.Answer) {
	if r.cancel != nil {
		s.remove(r.cancel)
	}
	if a.GetReason() == dlmv1.Reason_REASON_OK && len(a.GetHolds()) == 1 {
		s.e.changed = append(s.e.changed, changed{r, a.GetHolds()[0], a})
		return
	}
	h := r.replaces
	switch s.changeOver(r); {
	case s.holds[h.token] != h:
	case a.GetReason() == dlmv1.Reason_REASON_LOCK_REVOKED:
		s.revoked(h, lossError(answerError(a), ""))
	case a.GetReason() == dlmv1.Reason_REASON_STALE_TOKEN, a.GetReason() == dlmv1.Reason_REASON_HOLD_LIMIT:
		s.endHold(h, lossError(answerError(a), ""))
	}
	s.e.complete(r.call, Completion{Session: s.id, Answer: a, Err: answerError(a)})
}

// changeOver: nothing more is to come of a change.
func (s *session) changeOver(r *request) {
	h := r.replaces
	if old := r.op.GetAcquire().GetReplaces(); h.token != old { // changedUnheard was wrong
		if !s.postponeDisposal(h, old) {
			s.dispose(r.lock, old, 0, nil)
		}
	}
	s.unchanging(r)
}

// disposeChanged gives back a token that a hold got after it was given back or lost.
func (s *session) disposeChanged(h *hold, token uint64) {
	c, to := s.unlocker(h)
	if h.forfeited && s.releases[token] == nil {
		s.forfeit(h.lock.name, nil, token, nil)
	}
	s.dispose(h.lock, token, to, c)
}

// unchanging lets those go on that waited for the outcome.
func (s *session) unchanging(r *request) {
	first := r.lock.all()[0]
	first.more.changing = slices.DeleteFunc(first.more.changing, func(o *request) bool { return o == r })
	s.goOn(first)
	s.startQueue(s.e.now, first)
}

// dispose gives a token back of which nobody here knows, if that is not done already. It answers whoever unlocked the hold under its old one.
func (s *session) dispose(l *lock, token, to uint64, c *call) {
	switch r := s.releases[token]; {
	case r != nil && r.call == nil && c != nil:
		r.call, c.req = c, r
	case r != nil, s.holds[token] != nil, s.unconfirmed[token]:
		s.e.complete(c, Completion{Session: s.id, Err: errChanged})
	default:
		s.release(l.name, nil, token, to, c)
	}
}

var errChanged = lossError(ErrStaleToken, "the lock was released or lost during the mode change")

// changedUnheard is the hold that goes on under this token, of which the server says that it was lost before its answer to the change has come.
// Its holder believes in it under the old token: so that has to end before the loss is confirmed. nil: there is none.
func (s *session) changedUnheard(l *lock, token uint64) *hold {
	if l == nil || l.more == nil {
		return nil
	}
	i := slices.IndexFunc(l.more.changing, func(r *request) bool {
		return r.replaces.token < token && s.holds[r.replaces.token] == r.replaces
	})
	if i < 0 || s.releases[token] != nil || s.unconfirmed[token] {
		return nil
	}
	r := l.more.changing[i]
	s.goesOn(r.replaces, token, r.op.GetAcquire().GetMode() == dlmv1.Mode_MODE_SHARED)
	return r.replaces
}

// change lets holds go on under their new tokens.
func (e *Engine) change() {
	for _, x := range e.changed {
		r := x.request
		s, h, token := r.s, r.replaces, x.hold.GetToken()
		done := Completion{Session: s.id, Answer: x.answer}
		if s.err != nil {
			done.Err = s.err
			e.complete(r.call, done)
			continue
		}
		if s.holds[h.token] == h {
			s.goesOn(h, token, x.hold.GetMode() == dlmv1.Mode_MODE_SHARED)
			h.deadline, h.index, h.caps = x.hold.GetHoldDeadline(), x.answer.GetIndex(), nil
			h.arm(e)
			done.LeaseEnd = h.leaseEnd()
		} else { // given back or lost meanwhile
			done.Err = errChanged
			if !s.postponeDisposal(h, token) {
				s.disposeChanged(h, token)
			}
		}
		s.unchanging(r)
		e.complete(r.call, done)
	}
	clear(e.changed)
	e.changed = e.changed[:0]
}

// goesOn gives a hold its new token.
func (s *session) goesOn(h *hold, token uint64, shared bool) {
	old := h.token
	delete(s.holds, old)
	h.token, h.lock.shared = token, shared
	s.holds[token] = h
	s.e.event(Event{Kind: EventChanged, Session: s.id, Lock: h.lock.name, Token: old, To: token, Shared: shared})
}
