package workload

import (
	"cmp"
	"errors"
	"time"

	dlmv1 "dlm/api/dlm/v1"
	"dlm/client/engine"
	"dlm/sim/internal/machine"
	"dlm/sim/internal/observe"
	"dlm/sim/spec"
)

// sessionTimeout is the deadline of an open, an attach and a close.
const sessionTimeout = 3 * time.Second

// actor is a thread of an application. It has one session at a time, and opens another if that is lost.
type actor struct {
	*Workload
	client *machine.Client
	script *spec.Actor
	next   int // the index of its next operation

	session, instance uint64
	previous          uint64 // the session that it had when its process crashed
	opening           bool

	forgotten []*hold // the holds that it has not unlocked (Op.Forget), in this process
}

func (a *actor) start() {
	a.previous, a.session, a.opening = a.session, 0, false
	a.forgotten = nil
	a.client.Later(a.script.Start, a.step)
}

func (a *actor) now() time.Duration { return a.client.LocalTime() }

// deadlineIn returns 0, which is no deadline, unless the timeout is positive.
func (a *actor) deadlineIn(timeout time.Duration) time.Duration {
	if timeout <= 0 {
		return 0
	}
	return a.now() + timeout
}

// step opens a session if necessary, and otherwise begins the next operation.
func (a *actor) step() {
	switch {
	case a.stopped || a.opening:
	case a.session == 0:
		a.open()
	case a.next < len(a.script.Ops):
		op := &a.script.Ops[a.next]
		a.next++
		a.client.Later(op.Think, func() { a.run(op) })
		if op.Async {
			a.client.Later(op.Think+time.Millisecond, a.step)
		}
	}
}

// finish must be called once at the end of every operation.
func (a *actor) finish(op *spec.Op) {
	if !op.Async {
		a.step()
	}
}

// finisher returns the callback for an operation's last call.
func (a *actor) finisher(op *spec.Op) func(engine.Completion) {
	return func(engine.Completion) { a.finish(op) }
}

func (a *actor) open() {
	a.opening = true
	if a.previous != 0 && a.script.Attach {
		a.cluster.Count("attach")
		a.attach(a.previous, a.opened)
		return
	}
	deadline := a.deadlineIn(sessionTimeout)
	options := engine.SessionOptions{TTL: a.script.TTL, Label: "actor", ConfirmByHand: a.script.ByHand, Pinned: a.script.Pinned}
	id := a.client.Engine.OpenSession(a.now(), deadline, options)
	request := &dlmv1.Request{Op: &dlmv1.Request_Open{Open: &dlmv1.Open{TtlNanos: uint64(a.script.TTL)}}}
	a.track(id, observe.Call{Deadline: deadline, Request: request}, a.opened)
}

func (a *actor) attach(session uint64, done func(engine.Completion)) {
	deadline := a.deadlineIn(sessionTimeout)
	options := engine.SessionOptions{ConfirmByHand: a.script.ByHand, Pinned: a.script.Pinned}
	id := a.client.Engine.AttachSession(a.now(), deadline, session, options)
	request := &dlmv1.Request{Op: &dlmv1.Request_Attach{Attach: &dlmv1.Attach{}}}
	a.track(id, observe.Call{Deadline: deadline, Session: session, Request: request}, done)
}

func (a *actor) opened(d engine.Completion) {
	a.opening, a.previous = false, 0
	if d.Err != nil {
		a.client.Later(a.client.RNG.Between(50*time.Millisecond, time.Second), a.step)
		return
	}
	a.adopt(d)
	if a.stopped {
		a.close(ignoreResult)
		return
	}
	a.step()
}

// adopt takes the session that an open or an attach has returned, with its holds.
func (a *actor) adopt(d engine.Completion) {
	on := a.cluster.On
	a.session, a.instance = d.Session, d.Answer.GetInstance()
	a.client.SessionAdopted(a.session, a.instance)
	a.known.sessions = append(a.known.sessions, a.session)
	on.SessionAdopted.Publish(observe.Adoption{Client: a.client, Session: a.session, ConfirmsByHand: a.script.ByHand})
	for _, found := range d.Answer.GetHolds() {
		h := a.client.Hold(a.session, found.GetLock(), modeOf(found))
		on.Granted.Publish(observe.Grant{Hold: h})
		a.client.Claim(h)
	}
}

// ownSession returns the actor's session or 0. It forgets one that another actor of the same process
// has taken over.
func (a *actor) ownSession() uint64 {
	if a.client.Superseded(a.session, a.instance) {
		a.session = 0
	}
	return a.session
}

// forgetIfEnded drops a session whose call has failed with err, so that the next step opens another.
func (a *actor) forgetIfEnded(session uint64, err error) {
	if a.session == session && endsSession(err) {
		a.session = 0
	}
}

func endsSession(err error) bool {
	for _, ended := range []error{engine.ErrExpired, engine.ErrSessionClosed, engine.ErrFenced, engine.ErrNoSession} {
		if errors.Is(err, ended) {
			return true
		}
	}
	refusal, ok := errors.AsType[*engine.Error](err)
	return ok && refusal.Reason == dlmv1.Reason_REASON_SESSION_REVOKED
}

func (a *actor) close(done func(engine.Completion)) {
	session, deadline := a.ownSession(), a.deadlineIn(sessionTimeout)
	a.session = 0
	a.client.SessionClosed(session, a.instance)
	id := a.client.Engine.CloseSession(a.now(), deadline, session)
	request := &dlmv1.Request{Op: &dlmv1.Request_Close{Close: &dlmv1.Close{}}}
	a.track(id, observe.Call{Deadline: deadline, Session: session, Request: request}, done)
}

// call makes a request in a session, with the deadline of an operation.
func (a *actor) call(op *spec.Op, session uint64, request *dlmv1.Request, done func(engine.Completion)) {
	deadline := a.deadlineIn(op.Deadline)
	id := a.client.Engine.Do(a.now(), deadline, session, request)
	a.track(id, observe.Call{Deadline: deadline, Session: session, Request: request}, func(d engine.Completion) {
		a.forgetIfEnded(session, d.Err)
		done(d)
	})
}

// deadlineWithGrace returns when a new call must have ended, or 0. A limited wait for a lock or an
// upgrade has an end even if its caller has set none.
func (a *actor) deadlineWithGrace(call observe.Call) time.Duration {
	acquire, grace := call.Request.GetAcquire(), a.cluster.Config.WaitGrace
	downgrade := acquire.GetReplaces() != 0 && acquire.GetMode() == dlmv1.Mode_MODE_SHARED
	if grace == 0 || acquire == nil || acquire.WaitNanos == nil || downgrade {
		return call.Deadline
	}
	end := a.now() + time.Duration(acquire.GetWaitNanos()) + grace
	return min(end, cmp.Or(call.Deadline, end))
}

// track registers a call that the actor has just made. During the faults, it may give the call up.
func (a *actor) track(id engine.Call, call observe.Call, done func(engine.Completion)) {
	ended := false
	call.Deadline = a.deadlineWithGrace(call)
	a.client.Track(id, call, func(d engine.Completion) {
		ended = true
		done(d)
	})
	if a.script.GiveUp == 0 || !a.client.RNG.Chance(400_000) {
		return
	}
	a.client.Later(a.client.RNG.Between(0, a.script.GiveUp), func() {
		if !ended && !a.cluster.Healed() {
			a.cluster.Count("a call of any kind is given up")
			a.client.Engine.Abandon(a.now(), id)
		}
	})
}
