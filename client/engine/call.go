package engine

import (
	"fmt"
	"slices"
	"time"

	dlmv1 "dlm/api/dlm/v1"
)

type callKind uint8

const (
	callOpen callKind = iota
	callAttach
	callLock
	callUnlock
	callClose
	callDo
	callRead
	callChange
)

// call is what the application waits for.
type call struct {
	id       Call
	kind     callKind
	reenters bool // a hold that the session has does as well
	session  uint64
	since    time.Duration
	deadline timer
	wait     timer    // of a Lock in its local queue, or held back: the wait timeout
	req      *request // nil while it queues locally
	acquire  *dlmv1.Acquire
	options  SessionOptions
}

// newCall: false means that the call has been completed already.
func (e *Engine) newCall(now, deadline time.Duration, k callKind, session uint64) (*call, bool) {
	now = e.advance(now)
	c := &call{kind: k, session: session, since: now}
	full := e.calls.size >= e.cfg.MaxCalls
	e.calls.add(c)
	if full {
		e.complete(c, Completion{Session: session, Err: fmt.Errorf("%w: %d calls are pending", ErrLimit, e.cfg.MaxCalls)})
		return c, false
	}
	if deadline != 0 {
		e.timers.arm(&c.deadline, c, deadline)
	}
	return c, true
}

// newSessionCall is newCall for something that needs a live session.
func (e *Engine) newSessionCall(now, deadline time.Duration, k callKind, id uint64) (*call, *session, bool) {
	c, ok := e.newCall(now, deadline, k, id)
	if !ok {
		return c, nil, false
	}
	if s := e.sessions[id]; s != nil && s.err == nil {
		return c, s, true
	}
	err := e.ended.why[id]
	if err == nil {
		err = fmt.Errorf("%w: %d", ErrNoSession, id)
	}
	e.complete(c, Completion{Session: id, Err: err})
	return c, nil, false
}

// Refuse is a call that ends at once with why. It stands in for a call of an instance that is over, since the session's id may name a
// later instance by now.
func (e *Engine) Refuse(now time.Duration, session uint64, why error) Call {
	c, _ := e.newCall(now, 0, callDo, session)
	e.complete(c, Completion{Session: session, Err: why})
	return c.id
}

// complete ends a call; nil is nobody's call.
func (e *Engine) complete(c *call, done Completion) {
	if c == nil || e.calls.get(c.id) != c {
		return
	}
	e.calls.remove(c)
	e.timers.disarm(&c.deadline)
	e.timers.disarm(&c.wait)
	done.Call = c.id
	done.opened, done.locked = c.kind == callOpen, c.kind == callLock
	e.done = append(e.done, done)
}

func (e *Engine) invalid(c *call, why string) Call {
	e.complete(c, Completion{Session: c.session, Err: fmt.Errorf("%w: %s", ErrInvalid, why)})
	return c.id
}

// requestBytes is the most that an operation may take: a server ends the connection of who sends it a larger message than it takes, and
// whatever else was under way on it would suffer.
const requestBytes = dlmv1.MaxAppendBytes + 16<<10

func tooLarge(bytes int) string {
	if bytes > requestBytes {
		return fmt.Sprintf("the request is %d bytes, the limit is %d; split a large append into several", bytes, requestBytes)
	}
	return ""
}

// Do sends any logged operation of which the caller wants the answer: renew, append, delete, revoke, set limits, ... An
// acquire, a release or a close is treated as by Lock, Unlock and CloseSession. When the call ends without an answer
// (deadline, abandoned, session lost) it is not known whether the operation took effect; it takes effect at most once.
func (e *Engine) Do(now, deadline time.Duration, session uint64, op Op) Call {
	switch o := op.GetOp().(type) {
	case *dlmv1.Request_Acquire:
		if o.Acquire.GetReplaces() != 0 {
			return e.Change(now, deadline, session, o.Acquire)
		}
		return e.Lock(now, deadline, session, o.Acquire)
	case *dlmv1.Request_Release:
		return e.HandOver(now, deadline, session, o.Release.GetLock(), o.Release.GetToken(), o.Release.GetTo())
	case *dlmv1.Request_Close:
		return e.CloseSession(now, deadline, session)
	}
	c, s, ok := e.newSessionCall(now, deadline, callDo, session)
	if !ok {
		return c.id
	}
	if bad := dlmv1.BadText(op); bad != "" {
		return e.invalid(c, bad)
	}
	if bad := tooLarge(op.SizeVT()); bad != "" {
		return e.invalid(c, bad)
	}
	switch o := op.GetOp().(type) {
	case nil, *dlmv1.Request_Open, *dlmv1.Request_Attach, *dlmv1.Request_Cancel:
		return e.invalid(c, fmt.Sprintf("%T cannot be sent as a call", o))
	case *dlmv1.Request_Renew:
		h := s.holds[o.Renew.GetToken()]
		if o.Renew.GetHoldLimitNanos() == 0 && h != nil && !h.limitKnown {
			return e.invalid(c, "a hold that was taken over must be renewed with an explicit hold limit")
		}
	}
	c.req = &request{kind: kindOther, class: classOrdinary, s: s, call: c, op: op}
	e.start(c.req)
	return c.id
}

// Lock acquires a lock, or several at once. Calls of one session for the same name queue here, in order, behind each other and behind the
// session's own hold, except that shared holds go together. A try (wait 0) does not queue, but it waits until the server has heard that
// an earlier call gave the lock up.
// The wait timeout counts from the call. The acquire is sent until it
// is answered; giving up (deadline, Abandon) never leaves a hold behind.
func (e *Engine) Lock(now, deadline time.Duration, session uint64, a *dlmv1.Acquire) Call {
	return e.lock(now, deadline, session, a, false)
}

func (e *Engine) lock(now, deadline time.Duration, session uint64, a *dlmv1.Acquire, reenters bool) Call {
	c, s, ok := e.newSessionCall(now, deadline, callLock, session)
	if !ok {
		return c.id
	}
	if len(a.GetAlso()) > 0 {
		return e.lockAll(c, s, a)
	}
	if bad := dlmv1.FirstBad("lock", a.GetLock()); bad != "" {
		return e.invalid(c, bad)
	}
	if bad := tooLarge(len(a.GetLock()) + len(a.GetValue())); bad != "" {
		return e.invalid(c, bad)
	}
	c.acquire, c.reenters = a, reenters
	l := s.lockOf(a.GetLock())
	if reenters && s.reenter(l, c) {
		return c.id
	}
	var at *lock
	if len(l.queue) == 0 {
		at = s.askable(l, a)
	}
	switch {
	case at != nil:
		s.ask(e.now, at, c)
	case isTry(a) && s.wants(l):
		e.complete(c, Completion{Session: session, Err: errOwn()})
	default:
		l.queue = append(l.queue, c)
		if a.GetWaitNanos() > 0 {
			c.armWait(e)
		}
	}
	return c.id
}

// Unlock stops saying "held" at once, then releases. The release goes on in the background until it is answered or the
// session is gone, even if the call gives up before. Unlocking a hold that was lost is answered with how it was lost. A hold with several users
// (Reenter) is released by the last of them; the others get no Answer.
func (e *Engine) Unlock(now, deadline time.Duration, session uint64, name string, token uint64) Call {
	return e.HandOver(now, deadline, session, name, token, 0)
}

// HandOver is Unlock that lets a session which waits for the lock have it next, before those that wait longer. The Answer's token is that
// session's; 0 = it could not have the lock, or the release was on its way already, and the lock went to whose turn it was. While the hold has
// other users it fails with ErrAlreadyHeld, and nothing changes.
func (e *Engine) HandOver(now, deadline time.Duration, session uint64, name string, token, to uint64) Call {
	c, s, ok := e.newSessionCall(now, deadline, callUnlock, session)
	if !ok {
		return c.id
	}
	if bad := dlmv1.FirstBad("lock", name); bad != "" {
		return e.invalid(c, bad)
	}
	if bad := tooLarge(len(name)); bad != "" {
		return e.invalid(c, bad)
	}
	if s.leave(name, token, to, c) {
		return c.id
	}
	s.resumeForfeit(token)
	h, r := s.holds[token], s.releases[token]
	delete(s.unconfirmed, token)
	forfeits := r.forfeits() && r.op.GetRenew().GetLock() == name
	if r != nil && (forfeits || r.op.GetRelease().GetLock() == name) && r.call == nil {
		r.call, c.req = c, r
		return c.id
	}
	if forfeits { // a second release must not overtake it
		e.complete(c, Completion{Session: session, Err: lossError(ErrHoldLimit, "")})
		return c.id
	}
	var l *lock
	if h != nil && h.lock.name == name {
		l = h.lock
		s.dropHold(h, nil)
		l.ending = token
	} else if l = s.locks[name]; l != nil {
		if l.asks() {
			// The caller may know the token from elsewhere before its grant has arrived here: that grant must not be believed.
			l.expectLoss(&dlmv1.Loss{Lock: name, Token: token, Reason: dlmv1.Reason_REASON_STALE_TOKEN, Why: "released before its grant arrived"})
		}
		l = l.ended(token)
	}
	s.release(name, l, token, to, c)
	return c.id
}

// CloseSession ends the session at once on this side: nothing is held any more, its other calls end with
// ErrSessionClosed. No events. The call ends when the server has confirmed, which waits for every Guard.
func (e *Engine) CloseSession(now, deadline time.Duration, session uint64) Call {
	c, s, ok := e.newSessionCall(now, deadline, callClose, session)
	if !ok {
		return c.id
	}
	s.finish(lossError(ErrSessionClosed, ""))
	s.sendClose(c)
	return c.id
}

// Query reads. r.Id is set by the engine, in a copy.
func (e *Engine) Query(now, deadline time.Duration, r *dlmv1.Read) Call {
	c, ok := e.newCall(now, deadline, callRead, 0)
	if !ok {
		return c.id
	}
	if r.GetOp() == nil {
		return e.invalid(c, "the read has no operation")
	}
	if bad := dlmv1.BadReadText(r); bad != "" {
		return e.invalid(c, bad)
	}
	if bad := tooLarge(r.SizeVT()); bad != "" {
		return e.invalid(c, bad)
	}
	c.req = &request{
		kind: kindRead, class: classRead, call: c, size: 512,
		read: &dlmv1.Read{Id: uint64(c.id), Op: r.GetOp()},
	}
	e.reads[uint64(c.id)] = c.req
	e.start(c.req)
	return c.id
}

// Abandon gives a call up: it completes with ErrAbandoned. A lock or a session that it got, or may still get, is given
// back in the background. If the completion is in the caller's hands already, this does nothing.
func (e *Engine) Abandon(now time.Duration, id Call) {
	e.advance(now)
	if c := e.calls.get(id); c != nil {
		e.giveUp(c, ErrAbandoned)
		return
	}
	i := slices.IndexFunc(e.done, func(d Completion) bool { return d.Call == id })
	if i < 0 || e.done[i].Err != nil {
		return
	}
	d := e.done[i]
	s := e.sessions[d.Session]
	if s == nil || s.err != nil {
		return
	}
	if holds := d.Answer.GetHolds(); d.locked && len(holds) > 1 {
		for _, x := range holds {
			if h := s.holds[x.GetToken()]; h != nil {
				s.unwanted(h)
			}
		}
		e.done[i] = Completion{Call: id, Session: d.Session, Err: ErrAbandoned}
		return
	}
	switch h := s.holds[max(d.Answer.GetToken(), d.Again)]; {
	case d.opened:
		s.finish(lossError(ErrSessionClosed, "abandoned"))
		s.sendClose(nil)
	case d.locked && h != nil:
		s.unwanted(h)
	default:
		return
	}
	e.done[i] = Completion{Call: id, Session: d.Session, Err: ErrAbandoned}
}

// armWait sets the time at which a Lock with a wait timeout has waited enough.
func (c *call) armWait(e *Engine) {
	e.timers.arm(&c.wait, c, c.since+time.Duration(min(c.acquire.GetWaitNanos(), farAway/2)))
}

func (c *call) expire(e *Engine, now time.Duration, t *timer) {
	if t == &c.wait {
		e.waitedEnough(now, c)
		return
	}
	e.giveUp(c, fmt.Errorf("%w after %v", ErrDeadline, now-c.since))
}

// waitedEnough ends a Lock whose wait timeout passes before the server has heard of it.
func (e *Engine) waitedEnough(now time.Duration, c *call) {
	s := e.sessions[c.session]
	if s == nil {
		return
	}
	why := &Error{Reason: dlmv1.Reason_REASON_WAIT_TIMEOUT, Detail: "queued behind other calls of the same session"}
	if c.req == nil {
		s.leaveQueue(now, c)
	} else {
		why.Detail = c.req.refusal.Detail
		s.giveUpAcquire(now, c.req)
	}
	e.complete(c, Completion{Session: c.session, Err: why})
}

// leaveQueue takes a Lock out of its local queue, or a Change.
func (s *session) leaveQueue(now time.Duration, c *call) {
	if c.kind == callChange {
		s.notLater(c)
		return
	}
	left := names(c.acquire)
	for _, name := range left {
		if l := s.locks[name]; l != nil {
			l.queue = slices.DeleteFunc(l.queue, func(o *call) bool { return o == c })
		}
	}
	for _, name := range left {
		if l := s.locks[name]; l != nil {
			s.startQueue(now, l) // those behind it may be content to share what the session has
		}
	}
}

// giveUp ends a call without an answer, and sees to what it may leave behind.
func (e *Engine) giveUp(c *call, why error) {
	r := c.req
	if r != nil && r.refusal != nil {
		why = fmt.Errorf("%w; last refused: %w", why, r.refusal)
	}
	switch {
	case c.kind == callLock && r == nil:
		// Most often somebody waits for himself.
		why = fmt.Errorf("%w while queued behind another hold or call of the same session", why)
		e.sessions[c.session].leaveQueue(e.now, c)
	case c.kind == callChange && r == nil:
		e.sessions[c.session].notLater(c)
	case c.kind == callLock, c.kind == callChange:
		r.s.giveUpAcquire(e.now, r)
	case c.kind == callOpen && r.sent:
		// The session may exist. If its answer still comes it is closed, else it lapses by itself.
		r.call = nil
		r.state = stateSent
		e.timers.arm(&r.timer, r, e.now+max(c.options.TTL, 30*time.Second))
	case c.kind == callUnlock:
		r.call = nil // goes on
	case c.kind == callClose:
		r.call = nil // likewise
		if !e.ended.has(c.session) {
			r.s.closeUnheard()
		}
	case r.adopts != nil:
		r.adopts.s.dropAdopted(why)
	default:
		e.dropRequest(r)
	}
	e.complete(c, Completion{Session: c.session, Err: why})
}
