package workload

import (
	"bytes"
	"errors"
	"time"

	dlmv1 "dlm/api/dlm/v1"
	"dlm/client/engine"
	"dlm/sim/internal/machine"
	"dlm/sim/internal/model"
	"dlm/sim/internal/observe"
	"dlm/sim/spec"
)

// leftBehindLimit is the hold limit with which an actor leaves a hold behind.
const leftBehindLimit = 300 * time.Millisecond

// hold is an actor's work under one lock: the acquire, some steps, and the release. The actor ignores
// a loss, so that the server sees stale tokens.
type hold struct {
	actor             *actor
	op                *spec.Op
	session, instance uint64
	mode              machine.Mode
	also              []*dlmv1.Hold // granted together with it
	stepsLeft         int
	keepUntil         time.Duration // the end of its minimum hold time, on the client's clock
	unguard           func()        // nil unless it is guarded
}

func (a *actor) newHold(op *spec.Op) *hold {
	return &hold{actor: a, op: op, session: a.session, instance: a.instance, stepsLeft: op.Steps}
}

func acquireOf(op *spec.Op) *dlmv1.Acquire {
	acquire := &dlmv1.Acquire{
		Lock: op.Lock, Also: op.Also, WaitNanos: waitNanos(op), Value: bytes.Repeat([]byte("v"), max(op.Value, 1)),
		HoldLimitNanos: uint64(op.HoldLimit), LockDelayNanos: uint64(op.LockDelay), MinHoldNanos: uint64(op.AtLeast),
		RefuseNamedPool: op.RefuseNamedPool,
	}
	if op.Shared {
		acquire.Mode = dlmv1.Mode_MODE_SHARED
		acquire.Permits, acquire.Weight = op.Permits, op.Weight
		acquire.Pool, acquire.Selector, acquire.EvenDisabled = op.Pool, op.Selector, op.EvenDisabled
	}
	return acquire
}

func (a *actor) lock(op *spec.Op) {
	h, acquire := a.newHold(op), acquireOf(op)
	call := observe.Call{
		Deadline: a.deadlineIn(op.Deadline), Session: h.session, Request: acquireRequest(acquire),
		IsLock: true, Reentrant: op.Reenter,
	}
	lock := a.client.Engine.Lock
	if op.Reenter {
		lock = a.client.Engine.Reenter
	}
	id := lock(a.now(), call.Deadline, h.session, acquire)
	began, ended := a.cluster.Now(), false
	a.track(id, call, func(d engine.Completion) {
		ended = true
		a.forgetIfEnded(h.session, d.Err)
		h.mode = machine.Mode{Token: max(d.Answer.GetToken(), d.Again), Shared: op.Shared}
		switch {
		case d.Err != nil:
			a.finish(op)
		case d.Again != 0:
			h.joined(a.cluster.Now() > began)
		default:
			h.granted(acquire, d)
		}
	})
	if op.AbandonAfter > 0 {
		a.client.Later(op.AbandonAfter, func() {
			if !ended {
				a.cluster.Count("abandon")
				a.client.Engine.Abandon(a.now(), id)
			}
		})
	}
}

func (h *hold) granted(acquire *dlmv1.Acquire, d engine.Completion) {
	c, cluster := h.actor.client, h.actor.cluster
	for _, grant := range model.GrantsOf(acquire, d.Answer) {
		c.Engine.HoldAtLeast(h.session, grant.GetToken(), h.op.AtLeast)
		held := c.Hold(h.session, grant.GetLock(), machine.Mode{Token: grant.GetToken(), Shared: h.op.Shared})
		cluster.On.Granted.Publish(observe.Grant{Hold: held, Acquire: acquire, LeaseEnd: d.LeaseEnd})
		c.Claim(held)
		if grant.GetToken() != h.mode.Token {
			h.also = append(h.also, grant)
		}
	}
	if len(h.also) > 0 {
		cluster.Count("several locks granted to an actor")
	}
	cluster.Count("lock granted to an actor")
	h.keepUntil = c.LocalTime() + h.op.AtLeast
	h.beginWork()
}

// joined continues with a hold that the session already had.
func (h *hold) joined(waited bool) {
	a, token := h.actor, h.token() // the mode may have changed in the same step
	h.mode.Shared = a.client.Engine.Shared(h.session, token)
	held, unclaimed := a.client.Hold(h.session, h.op.Lock, h.mode), !a.known.hasToken(token)
	a.cluster.On.HoldJoined.Publish(observe.Join{Hold: held, Waited: waited, Unclaimed: unclaimed, Selector: h.op.Selector})
	if unclaimed {
		a.client.Claim(held)
	}
	h.beginWork()
}

// token brings h.mode up to date, and returns the current token.
func (h *hold) token() uint64 {
	h.mode = h.actor.client.CurrentMode(h.mode)
	return h.mode.Token
}

// observed describes the hold, with the instance that acquired it.
func (h *hold) observed() observe.Hold {
	held := h.actor.client.Hold(h.session, h.op.Lock, h.mode)
	held.Instance = h.instance
	return held
}

func (h *hold) beginWork() {
	if h.op.Guard {
		h.guard()
	}
	h.scheduleStep()
}

// guard does what Session.Do does before it calls its function.
func (h *hold) guard() {
	c, on := h.actor.client, h.actor.cluster.On
	unguard := c.Engine.Guard(h.session, h.token())
	if unguard == nil {
		return
	}
	guarded := new(h.observed())
	on.GuardBegan.Publish(guarded)
	h.unguard = func() {
		on.GuardEnded.Publish(guarded)
		unguard(c.LocalTime())
	}
}

func (h *hold) endGuard() {
	if h.unguard != nil {
		h.unguard()
		h.unguard = nil
	}
}

// callSession returns the session for the hold's calls. With Op.Zombie, that is the actor's newest.
// It is 0, which the engine refuses, if the same process has taken the hold's session over.
func (h *hold) callSession() uint64 {
	a := h.actor
	if h.op.Zombie && a.ownSession() != 0 && a.session != h.session {
		return a.session
	}
	if a.client.Superseded(h.session, h.instance) {
		a.cluster.Count("a hold is used whose session the same process has taken over")
		return 0
	}
	return h.session
}

func (h *hold) call(request *dlmv1.Request, done func(engine.Completion)) {
	h.actor.call(h.op, h.callSession(), request, done)
}

// endWork follows the last step.
func (h *hold) endWork() {
	h.markSlots()
	if h.op.Report {
		h.reportExit()
	}
	if h.op.Forget {
		h.endGuard()
		h.actor.forgotten = append(h.actor.forgotten, h)
		h.actor.finish(h.op)
		return
	}
	h.unlock()
}

func (h *hold) markSlots() {
	if !h.op.Clean && !h.op.Disable {
		return
	}
	e, session := h.actor.client.Engine, h.callSession()
	if h.op.Clean {
		e.MarkClean(session, h.token())
		h.actor.cluster.On.MarkedClean.Publish(h.observed())
	}
	if h.op.Disable {
		e.MarkDisabled(session, h.token(), []string{"sim", ""}[h.token()%2])
	}
}

// reportExit reports that the work has ended. The release does not wait for it, and may overtake it.
// A hold that is never released gets a hold limit instead.
func (h *hold) reportExit() {
	h.call(exitReport(h.op, h.token()), func(engine.Completion) {
		if h.op.Forget && !h.actor.stopped {
			h.call(renewRequest(h.op.Lock, h.token(), leftBehindLimit), ignoreResult)
		}
	})
}

func (h *hold) unlock() {
	h.endGuard()
	for _, other := range h.also {
		h.call(releaseRequest(other.GetLock(), other.GetToken(), 0), ignoreResult)
	}
	h.release(h.successor())
}

// successor returns the session to hand the lock over to, or 0.
func (h *hold) successor() uint64 {
	a := h.actor
	if !h.op.HandOver || a.stopped {
		return 0
	}
	waiter := a.log.Candidate(h.op.Lock, h.op.Which)
	if h.op.Which%4 == 0 {
		return a.known.recentSession(h.op.Which / 4) // which may not be waiting at all
	}
	return waiter
}

func (h *hold) release(to uint64) {
	a := h.actor
	session, deadline := h.callSession(), a.deadlineIn(h.op.Deadline)
	h.declareOutcome(session, to)
	e := a.client.Engine
	endsHold := e.Held(a.now(), session, h.op.Lock, h.token()) && e.Users(session, h.token()) == 1
	var id engine.Call
	if h.op.Background && to == 0 {
		a.cluster.Count("release in the background")
		id = a.client.Engine.Release(a.now(), session, h.op.Lock, h.token())
	} else {
		id = a.client.Engine.HandOver(a.now(), deadline, session, h.op.Lock, h.token(), to)
	}
	call := observe.Call{Deadline: deadline, Session: session, Request: releaseRequest(h.op.Lock, h.token(), to)}
	call.InBackground = endsHold && h.op.Background && to == 0
	a.track(id, call, func(d engine.Completion) {
		a.forgetIfEnded(session, d.Err)
		if to != 0 && errors.Is(d.Err, engine.ErrAlreadyHeld) { // other callers still use the hold
			h.release(0)
			return
		}
		a.finish(h.op)
	})
}

// declareOutcome says how the work has ended, just before a user releases the hold.
func (h *hold) declareOutcome(session, to uint64) {
	e, now, token := h.actor.client.Engine, h.actor.now(), h.token()
	if !e.Held(now, session, h.op.Lock, token) {
		return
	}
	if e.Users(session, token) > 1 {
		if h.op.Declare { // that says nothing about the work of the others
			e.Declare(session, token, &dlmv1.Ending{}, h.op.Which%2 == 0)
		}
		return
	}
	outcome := observe.Outcome{Hold: h.observed()}
	outcome.Session = session
	if h.op.Declare {
		ending := &dlmv1.Ending{ExitStatus: new(uint32(h.op.Which % 5))}
		if h.op.Which/5%4 == 0 {
			ending.Kind = dlmv1.Ending_Kind(1 + h.op.Which/20%3)
		}
		e.Declare(session, token, ending, true)
		outcome.Lost = ending.IsLoss() && to == 0
		outcome.ExitStatus = ending.ExitStatus
	}
	if now < h.keepUntil && !outcome.Lost && to == 0 {
		outcome.Keep = h.op.AtLeast
	}
	h.actor.cluster.On.WorkEnded.Publish(outcome)
}
