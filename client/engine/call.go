package engine

import (
	"fmt"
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

// call is an operation of the application, from the Engine method that starts it to its Completion.
type call struct {
	id          Call
	kind        callKind
	reentrant   bool   // it joins the session's hold if there is one
	staysLocal  bool   // it is not sent with Acquire.behind_own again
	hasGrace    bool   // its deadline is the end of Config.WaitGrace
	setsAside   bool   // it keeps unused grants while it tries other slots (pool.go)
	blockedBy   uint16 // the index in Acquire.also of the lock that last kept it waiting
	session     uint64
	refusedFor  uint64 // the token of the session's hold for which the server last refused it, or 0
	refusedAt   time.Duration
	started     time.Duration
	deadline    timer
	waitTimeout timer          // armed while a Lock or a Change waits in the client
	req         *request       // nil while a Lock is in a local queue, or a Change is deferred
	acquire     *dlmv1.Acquire // of a Lock or a Change
	options     SessionOptions // of an open or an attach
}

// newCall registers a call. If too many are pending, it fails the call and returns false.
func (e *Engine) newCall(now, deadline time.Duration, k callKind, session uint64) (*call, bool) {
	now = e.advance(now)
	e.endReleaseDelay() // the call sends something, or may have to wait for a release
	c := &call{kind: k, session: session, started: now}
	full := e.calls.size >= e.cfg.MaxCalls
	e.calls.add(c)
	if full {
		why := fmt.Errorf("%w: %d calls are pending", ErrLimit, e.cfg.MaxCalls)
		e.complete(c, Completion{Session: session, Err: why})
		return c, false
	}
	if deadline != 0 {
		e.timers.arm(&c.deadline, c, deadline)
	}
	return c, true
}

// newSessionCall is like newCall, but also fails the call if its session is not live.
func (e *Engine) newSessionCall(now, deadline time.Duration, k callKind, id uint64) (*call, *session, bool) {
	c, ok := e.newCall(now, deadline, k, id)
	if !ok {
		return c, nil, false
	}
	s := e.sessionFor(c)
	return c, s, s != nil
}

// sessionFor returns a call's session. If that is not live, it fails the call and returns nil.
func (e *Engine) sessionFor(c *call) *session {
	if s := e.liveSession(c.session); s != nil {
		return s
	}
	err := e.ended.reasons[c.session]
	if err == nil {
		err = fmt.Errorf("%w: %d", ErrNoSession, c.session)
	}
	e.complete(c, Completion{Session: c.session, Err: err})
	return nil
}

// Refuse makes a call that fails at once with why. Use it in place of a call for an instance that
// has ended, because the session's ID may by now refer to a later instance.
func (e *Engine) Refuse(now time.Duration, session uint64, why error) Call {
	c, _ := e.newCall(now, 0, callDo, session)
	e.complete(c, Completion{Session: session, Err: why})
	return c.id
}

// complete ends a call. It does nothing if c is nil or has already ended.
func (e *Engine) complete(c *call, done Completion) {
	if c == nil || e.calls.get(c.id) != c {
		return
	}
	e.calls.remove(c)
	e.timers.disarm(&c.deadline)
	e.timers.disarm(&c.waitTimeout)
	if c.setsAside {
		e.releaseSetAside(c)
	}
	done.Call = c.id
	if done.Err != nil {
		done.Err = e.explainEarlierName(done.Err)
	}
	done.opened = c.kind == callOpen
	done.locked = c.kind == callLock
	e.done = append(e.done, done)
}

func (c *call) expire(e *Engine, now time.Duration, t *timer) {
	if t == &c.waitTimeout {
		e.onWaitTimeout(c)
		return
	}
	if c.hasGrace {
		e.abandon(c, ErrWaitUnanswered)
		return
	}
	e.abandon(c, fmt.Errorf("%w after %v", ErrDeadline, now-c.started))
}

// invalid fails a call with ErrInvalid.
func (e *Engine) invalid(c *call, why string) Call {
	e.complete(c, Completion{Session: c.session, Err: fmt.Errorf("%w: %s", ErrInvalid, why)})
	return c.id
}

// maxRequestBytes bounds an operation. A server closes the connection on an oversized message, which
// would disturb all other requests in flight.
const maxRequestBytes = dlmv1.MaxAppendBytes + 16<<10

// tooLarge returns why an operation of this size is invalid, or "" if it is not.
func tooLarge(bytes int) string {
	if bytes <= maxRequestBytes {
		return ""
	}
	const format = "the request is %d bytes, the limit is %d; split a large append into several"
	return fmt.Sprintf(format, bytes, maxRequestBytes)
}

// Do sends any logged operation, such as a renew, an append or a revoke. It passes an acquire, a
// release or a close to Lock, Change, HandOver or CloseSession. If the call ends without an answer,
// the operation may have taken effect, at most once.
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
		// The engine does not know the hold's original limit, which the server would apply again.
		h := s.holds[o.Renew.GetToken()]
		if o.Renew.GetHoldLimitNanos() == 0 && h != nil && !h.limitKnown {
			return e.invalid(c, "a hold that was taken over must be renewed with an explicit hold limit")
		}
	}
	c.req = &request{kind: kindOther, class: classOrdinary, s: s, call: c, op: op}
	e.start(c.req)
	return c.id
}

// Query sends a read. The engine ignores r.Id, and sends a copy with an ID of its own. The read
// sees the background releases that began before it (barrier.go).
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
	e.startRead(c.req)
	return c.id
}
