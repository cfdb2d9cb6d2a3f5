package sim

import (
	"slices"

	dlmv1 "dlm/api/dlm/v1"
	"dlm/client/engine"
	"dlm/core"
	"dlm/sim/internal/check"
)

// orderChecker checks G7 as callers see it, where the log's checker sees only requests.
// A Lock call that is within the bounds of G7 has to be sent. If it stays in its client, and a later
// call of another session gets the lock first, it was overtaken.
type orderChecker struct {
	w     *World
	calls []*lockCall // the open ones, oldest first
}

// lockCall is an open Lock call.
type lockCall struct {
	*call
	c         *client
	life      uint64
	acquire   *dlmv1.Acquire
	reentrant bool

	sequence uint64 // of its acquire; 0 until that is sent
	queued   bool   // its caller was told that it waits on the server
	answered bool   // if the call is still open, it has lost its place and waits in the client
	withheld bool   // it should have been sent, and was not

	passes []*lockCall // the calls that were withheld before this one was made, and still are
}

// The bounds of G7: how many calls may be ahead in one session, and the window that has room for them.
const (
	ownCallsAhead = 8
	roomyWindow   = 256
)

func (k *lockCall) sameSession(o *lockCall) bool {
	return k.c == o.c && k.asked.session == o.asked.session
}

func (k *lockCall) sharesLockWith(o *lockCall) bool {
	theirs := check.LocksOf(o.acquire)
	return slices.ContainsFunc(check.LocksOf(k.acquire), func(name string) bool { return slices.Contains(theirs, name) })
}

func (k *lockCall) exclusive() bool { return k.acquire.GetMode() == dlmv1.Mode_MODE_EXCLUSIVE }

// waitsItsTurn reports whether a call is neither a try, nor content with another call's hold.
func (k *lockCall) waitsItsTurn() bool {
	try := k.acquire.WaitNanos != nil && k.acquire.GetWaitNanos() == 0
	return !try && !k.reentrant
}

// called takes the Lock call that a client has just made.
func (x *orderChecker) called(c *client, reentrant bool) {
	x.calls = slices.DeleteFunc(x.calls, func(o *lockCall) bool { return !o.c.up || o.life != o.c.life })
	k := &lockCall{call: c.calls[len(c.calls)-1], c: c, life: c.life, reentrant: reentrant}
	k.acquire = k.asked.op.GetAcquire()
	for _, o := range x.calls {
		if o.withheld && !o.sameSession(k) && o.sharesLockWith(k) {
			k.passes = append(k.passes, o)
		}
	}
	x.calls = append(x.calls, k)
}

// of returns a client's open calls in one session.
func (x *orderChecker) of(c *client, session uint64) (calls []*lockCall) {
	for _, k := range x.calls {
		if k.c == c && k.life == c.life && k.asked.session == session {
			calls = append(calls, k)
		}
	}
	return calls
}

// sent matches an acquire with its call, by the memory of the value that the two share.
func (x *orderChecker) sent(c *client, r *dlmv1.Request) {
	value := r.GetAcquire().GetValue()
	if len(value) == 0 {
		return
	}
	for _, k := range x.of(c, r.GetSession()) {
		if &k.acquire.Value[0] == &value[0] {
			k.sequence, k.withheld = r.GetSequence(), false
		}
	}
}

func (x *orderChecker) answer(c *client, a *dlmv1.Answer) {
	for _, k := range x.of(c, a.GetSession()) {
		if k.sequence != 0 && k.sequence == a.GetSequence() {
			k.answered = true
		}
	}
}

func (x *orderChecker) event(c *client, e *engine.Event) {
	if e.Kind != engine.EventQueued {
		return
	}
	for _, k := range x.of(c, e.Session) {
		if k.id == e.Call {
			k.queued = true
			k.dropSent()
		}
	}
}

// dropSent is called once the call is known to be in the log. Those that were sent by then may be
// ahead of it.
func (k *lockCall) dropSent() {
	k.passes = slices.DeleteFunc(k.passes, func(o *lockCall) bool { return !o.withheld })
}

// flushed is called when a client has sent all that it wants to.
func (x *orderChecker) flushed(c *client) {
	for i, k := range x.calls {
		if k.c == c && k.life == c.life && k.sequence == 0 {
			k.withheld = x.mustBeSent(k, x.calls[:i])
		}
	}
}

func (x *orderChecker) mustBeSent(k *lockCall, earlier []*lockCall) bool {
	if !k.waitsItsTurn() || !x.hasRoom(k) {
		return false
	}
	ahead := 0
	for _, o := range earlier {
		if !o.sameSession(k) || !o.sharesLockWith(k) {
			continue
		}
		if !o.queued || o.answered {
			return false
		}
		ahead++
	}
	return ahead < ownCallsAhead
}

// hasRoom reports whether the cluster, the connection and the session's window let a call be sent.
func (x *orderChecker) hasRoom(k *lockCall) bool {
	s := x.w.logCheck.Session(k.asked.session)
	if s == nil || s.Window() < roomyWindow || x.w.oldest() < core.Version5 {
		return false
	}
	return k.c.engine.Linked() && k.c.engine.HeldBack() == 0
}

// ended takes the end of any call.
func (x *orderChecker) ended(ended *call, d engine.Completion) {
	i := slices.IndexFunc(x.calls, func(k *lockCall) bool { return k.call == ended })
	if i < 0 {
		return
	}
	k := x.calls[i]
	if d.Err == nil && d.Again == 0 {
		x.granted(k, x.calls[:i])
	}
	x.calls = slices.Delete(x.calls, i, i+1)
}

func (x *orderChecker) granted(k *lockCall, earlier []*lockCall) {
	x.w.checked("G7 callers")
	if !k.queued {
		k.dropSent()
	}
	for _, o := range earlier {
		waits := o.c.up && o.life == o.c.life
		conflicts := k.exclusive() || o.exclusive()
		if waits && conflicts && slices.Contains(k.passes, o) {
			x.w.fail("G7", "session %d gets %q before an earlier call of session %d, which client %d did not send",
				k.asked.session, k.acquire.GetLock(), o.asked.session, o.c.id)
		}
	}
}
