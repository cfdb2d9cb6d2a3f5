package sim

import (
	"bytes"
	"errors"
	"strconv"
	"time"

	dlmv1 "dlm/api/dlm/v1"
	"dlm/client/engine"
	"dlm/sim/internal/check"
	"dlm/sim/plan"
)

// actor is a thread of an application.
type actor struct {
	c        *client
	plan     *plan.Actor
	next     int // operation
	session  uint64
	instance uint64 // of session
	old      uint64 // the session before the process crashed
	opening  bool
	busy     int  // operations that run
	closed   bool // the world heals: no more operations
}

// begin is called when the process starts.
func (a *actor) begin() {
	a.old, a.session, a.opening, a.busy = a.session, 0, false, 0
	a.c.later(a.plan.Start, a.step)
}

func (a *actor) eng() *engine.Engine { return a.c.engine }

// deadlineIn is a deadline on the process's clock.
func (a *actor) deadlineIn(d time.Duration) time.Duration {
	if d <= 0 {
		return 0
	}
	return a.c.read() + d
}

// step begins what comes next.
func (a *actor) step() {
	if a.closed || a.opening {
		return
	}
	if a.session == 0 {
		a.open()
		return
	}
	if a.next >= len(a.plan.Ops) {
		return
	}
	op := &a.plan.Ops[a.next]
	a.next++
	a.busy++
	a.c.later(op.Think, func() { a.run(op) })
	if op.Async {
		a.c.later(op.Think+time.Millisecond, a.step)
	}
}

// finished: an operation ended.
func (a *actor) finished(op *plan.Op) {
	a.busy--
	if !op.Async {
		a.step()
	}
}

func (a *actor) open() {
	a.opening = true
	done := func(d engine.Completion) {
		a.opening = false
		if d.Err != nil {
			a.old = 0
			a.c.later(a.c.rng.Between(50*time.Millisecond, time.Second), a.step)
			return
		}
		a.old = 0
		a.became(d)
		if a.closed {
			a.close(func() {})
			return
		}
		a.step()
	}
	now, deadline := a.c.read(), a.deadlineIn(3*time.Second)
	if a.old != 0 && a.plan.Attach {
		a.c.w.count("attach")
		id := a.eng().AttachSession(now, deadline, a.old, engine.SessionOptions{ConfirmByHand: a.plan.ByHand})
		a.c.made(id, deadline, asked{session: a.old, op: attaching}, done)
		return
	}
	id := a.eng().OpenSession(now, deadline, engine.SessionOptions{TTL: a.plan.TTL, Label: "actor", ConfirmByHand: a.plan.ByHand})
	a.c.made(id, deadline, asked{op: &dlmv1.Request{Op: &dlmv1.Request_Open{Open: &dlmv1.Open{TtlNanos: uint64(a.plan.TTL)}}}}, done)
}

// became: the session is the actor's from now on.
func (a *actor) became(d engine.Completion) {
	a.session, a.instance = d.Session, d.Answer.GetInstance()
	a.c.instances[d.Session] = a.instance
	a.c.w.sessionKnown(a, d)
}

// own is the actor's session; 0 if it has none, or another actor of the process has taken it over.
func (a *actor) own() uint64 {
	if a.c.replaced(a.session, a.instance) {
		a.session = 0
	}
	return a.session
}

// check: if the session is gone the next step opens another.
func (a *actor) check(session uint64, err error) {
	for _, gone := range []error{engine.ErrExpired, engine.ErrSessionClosed, engine.ErrFenced, engine.ErrNoSession} {
		if errors.Is(err, gone) && a.session == session {
			a.session = 0
			return
		}
	}
	var e *engine.Error
	if errors.As(err, &e) && e.Reason == dlmv1.Reason_REASON_SESSION_REVOKED && a.session == session {
		a.session = 0
	}
}

func (a *actor) run(op *plan.Op) {
	if a.closed || a.own() == 0 {
		a.finished(op)
		return
	}
	switch op.Kind {
	case plan.OpLock:
		a.lock(op)
	case plan.OpStale:
		a.do(op, a.session, a.c.w.staleRequest(op), func(engine.Completion) { a.finished(op) })
	case plan.OpRead:
		a.query(op)
	case plan.OpRevoke:
		a.revoke(op)
	case plan.OpRevokeSess:
		victim := a.c.w.oldSession(op.Which)
		if op.Which%2 == 0 {
			victim = a.c.w.recentSession(op.Which / 2)
		}
		if victim == a.session {
			a.finished(op)
			return
		}
		req := &dlmv1.Request{Op: &dlmv1.Request_RevokeSession{RevokeSession: &dlmv1.RevokeSession{Session: victim, Now: op.Now, Why: "sim"}}}
		a.do(op, a.session, req, func(engine.Completion) { a.finished(op) })
	case plan.OpClose:
		a.close(func() { a.finished(op) })
	case plan.OpTakeOver:
		a.takeOver(op)
	case plan.OpHistory:
		a.history(op)
	case plan.OpWatch:
		a.watch(op)
	case plan.OpSetRights:
		if a.c.w.plan.Config.Tokens { // the next connection shows another token
			a.eng().CredentialsChanged(a.c.read())
		}
		rights := &dlmv1.Rights{Version: a.c.w.logCheck.Rights.Version, Text: op.Rights}
		a.do(op, a.session, &dlmv1.Request{Op: &dlmv1.Request_SetRights{SetRights: &dlmv1.SetRights{Rights: rights}}}, func(engine.Completion) { a.finished(op) })
	case plan.OpSetLimits:
		req := &dlmv1.Request{Op: &dlmv1.Request_SetLimits{SetLimits: &dlmv1.SetLimits{Limits: op.Limits.Message()}}}
		a.do(op, a.session, req, func(engine.Completion) { a.finished(op) })
	}
}

// revoke revokes a lock, or one of its holds, once or twice.
func (a *actor) revoke(op *plan.Op) {
	token := uint64(0) // every holder
	switch {
	case op.Recent:
		token = a.c.w.tokenOf(op.Lock, op.Which)
	case op.Which%3 == 0:
		token = a.c.w.recentToken(op.Which)
	}
	session, open := a.session, 1
	end := func(engine.Completion) {
		if open--; open == 0 {
			a.finished(op)
		}
	}
	once := func(now bool) {
		if a.closed {
			end(engine.Completion{})
			return
		}
		req := &dlmv1.Request{Op: &dlmv1.Request_Revoke{Revoke: &dlmv1.Revoke{Lock: op.Lock, Token: token, Now: now, Why: "sim"}}}
		a.do(op, session, req, end)
	}
	if op.Again > 0 {
		open++
		a.c.later(op.Again, func() { once(op.AgainNow) })
	}
	once(op.Now)
}

// takeOver gives up the actor's session for one that somebody else has, or had: two live instances, if he still runs.
func (a *actor) takeOver(op *plan.Op) {
	victim := a.c.w.recentSession(op.Which)
	if op.Which%3 > 0 {
		victim = a.c.w.recentHolder(op.Which / 3)
	}
	if victim == a.session || victim == 0 {
		a.finished(op)
		return
	}
	a.close(func() {})
	deadline := a.deadlineIn(3 * time.Second)
	a.opening = true
	id := a.eng().AttachSession(a.c.read(), deadline, victim, engine.SessionOptions{ConfirmByHand: a.plan.ByHand})
	a.c.made(id, deadline, asked{session: victim, op: attaching}, func(d engine.Completion) {
		a.opening = false
		defer func() {
			if op.Async { // it went on to the next operation and found the session not there yet
				a.step()
			}
		}()
		if d.Err != nil {
			a.finished(op)
			return
		}
		a.c.w.count("take-over")
		a.became(d)
		holds := d.Answer.GetHolds()
		if len(holds) == 0 {
			a.finished(op)
			return
		}
		// What was begun under the first hold goes on; the others last as long as the session, or until the world drains.
		for _, x := range holds[1:] {
			if a.closed {
				a.c.letGo(&check.Claim{Session: d.Session, Lock: x.GetLock(), Token: x.GetToken(), Yes: true})
			}
		}
		own := *op
		own.Lock, own.Shared = holds[0].GetLock(), holds[0].GetMode() == dlmv1.Mode_MODE_SHARED
		h := &hold{a: a, op: &own, session: d.Session, instance: a.instance, token: holds[0].GetToken(), stepsLeft: op.Steps}
		h.pause()
	})
}

var (
	closing   = &dlmv1.Request{Op: &dlmv1.Request_Close{Close: &dlmv1.Close{}}}
	attaching = &dlmv1.Request{Op: &dlmv1.Request_Attach{Attach: &dlmv1.Attach{}}}
)

func (a *actor) close(then func()) {
	session, deadline := a.own(), a.deadlineIn(3*time.Second)
	a.session, a.c.over[session] = 0, max(a.c.over[session], a.instance)
	a.c.w.guarded.closed(session)
	id := a.eng().CloseSession(a.c.read(), deadline, session)
	a.c.made(id, deadline, asked{session: session, op: closing}, func(engine.Completion) { then() })
}

func (a *actor) do(op *plan.Op, session uint64, req *dlmv1.Request, then func(engine.Completion)) {
	deadline := a.deadlineIn(op.Deadline)
	id := a.eng().Do(a.c.read(), deadline, session, req)
	a.c.made(id, deadline, asked{session: session, op: req}, func(d engine.Completion) {
		a.check(session, d.Err)
		then(d)
	})
}

func (a *actor) lock(op *plan.Op) {
	req := &dlmv1.Acquire{
		Lock: op.Lock, HoldLimitNanos: uint64(op.HoldLimit), LockDelayNanos: uint64(op.LockDelay),
		Value: bytes.Repeat([]byte("v"), max(op.Value, 1)), Also: op.Also, MinHoldNanos: uint64(op.AtLeast),
	}
	if op.Shared {
		req.Mode = dlmv1.Mode_MODE_SHARED
		req.Permits, req.Weight = op.Permits, op.Weight
	}
	if op.Wait >= 0 {
		wait := uint64(op.Wait)
		req.WaitNanos = &wait
	}
	session, instance, deadline := a.session, a.instance, a.deadlineIn(op.Deadline)
	ask := a.eng().Lock
	if op.Reenter {
		ask = a.eng().Reenter
	}
	id := ask(a.c.read(), deadline, session, req)
	ended, made := false, a.c.w.sim.Now()
	what := asked{session: session, op: &dlmv1.Request{Op: &dlmv1.Request_Acquire{Acquire: req}}}
	a.c.made(id, deadline, what, func(d engine.Completion) {
		ended = true
		a.check(session, d.Err)
		mayMeetOwnHold := op.Reenter && !op.Shared // it cannot join a shared hold
		if !mayMeetOwnHold && errors.Is(d.Err, engine.ErrAlreadyHeld) {
			a.c.w.fail("G7", "an acquire of %q in session %d fails instead of waiting for its turn: %v", op.Lock, session, d.Err)
		}
		if d.Err != nil {
			a.finished(op)
			return
		}
		h := &hold{a: a, op: op, session: session, instance: instance, token: max(d.Answer.GetToken(), d.Again), shared: op.Shared, stepsLeft: op.Steps}
		if d.Again != 0 {
			h.joins(a.c.w.sim.Now() > made)
			return
		}
		for _, x := range check.GrantsOf(req, d.Answer) {
			a.eng().HoldAtLeast(session, x.GetToken(), op.AtLeast)
			a.c.w.outcomes.withMinimum[x.GetToken()] = op.AtLeast > 0
			a.c.w.users.granted(a.c, session, x.GetLock(), x.GetToken())
			a.c.w.logCheck.AsGranted(x.GetLock(), x.GetToken(), req)
			a.c.w.leases.granted(a.c, session, x.GetLock(), x.GetToken(), d.LeaseEnd)
			a.c.w.leases.claim(a.c, session, x.GetLock(), x.GetToken(), op.Shared)
			if x.GetToken() != h.token {
				h.also = append(h.also, x)
			}
		}
		if len(h.also) > 0 {
			a.c.w.count("several locks granted to an actor")
		}
		a.c.w.count("lock granted to an actor")
		h.keepUntil = a.c.read() + op.AtLeast
		h.begin()
	})
	a.c.w.order.called(a.c, op.Reenter)
	if op.AbandonAfter > 0 {
		a.c.later(op.AbandonAfter, func() {
			if !ended {
				a.c.w.count("abandon")
				a.eng().Abandon(a.c.read(), id)
			}
		})
	}
}

// hold is a lock that an actor has.
type hold struct {
	a         *actor
	op        *plan.Op
	session   uint64
	instance  uint64
	token     uint64
	shared    bool
	also      []*dlmv1.Hold // that were granted together with it
	stepsLeft int
	keepUntil time.Duration // the end of its minimum hold time, on the process's clock
	unguard   func()        // nil unless the hold is guarded
}

// begin starts the work under a hold.
func (h *hold) begin() {
	if h.op.Guard {
		h.unguard = h.a.c.w.losses.guard(h)
	}
	h.pause()
}

// stop ends the work under a hold, whether or not it is then unlocked.
func (h *hold) stop() {
	if h.unguard != nil {
		h.unguard()
		h.unguard = nil
	}
}

// joins is what an actor does with a hold that its session had already.
func (h *hold) joins(waited bool) {
	w, c := h.a.c.w, h.a.c
	h.current() // its mode may have changed in the same turn
	w.users.joined(c, h.session, h.op.Lock, h.token, waited)
	h.shared = c.engine.Shared(h.session, h.token)
	if !w.probes.claimed[h.token] { // whoever asked for it has given up
		w.past.sighted(nil, h.token, h.session, h.op.Lock, h.shared)
		w.leases.claim(c, h.session, h.op.Lock, h.token, h.shared)
	}
	h.begin()
}

// current follows the hold through changes of its mode.
func (h *hold) current() uint64 {
	if now := h.a.c.follow(h.token); now.token != h.token {
		h.token, h.shared = now.token, now.shared
	}
	return h.token
}

// pause holds the lock for a part of the time, then does the next step.
func (h *hold) pause() {
	d := h.op.Hold / time.Duration(h.op.Steps+1)
	switch {
	case !h.op.Overlap:
	case h.stepsLeft > 0:
		d >>= h.op.Which % 6 // so short that steps meet on their way
	default:
		d = h.op.Hold
	}
	if h.a.closed {
		d = min(d, drainHold)
	}
	h.a.c.later(d, h.step)
}

func (h *hold) step() {
	if h.a.closed {
		h.unlock()
		return
	}
	switch {
	case h.stepsLeft > 0 && h.op.AtOnce:
		h.atOnce()
		return
	case h.stepsLeft > 0 && h.op.Overlap:
		h.a.do(h.op, h.under(), h.request(), func(engine.Completion) {})
		h.pause()
		return
	case h.stepsLeft > 0:
		h.a.do(h.op, h.under(), h.request(), func(engine.Completion) { h.pause() })
		return
	}
	if h.op.Report {
		h.reportExit()
	}
	if h.op.Forget {
		h.stop()
		h.a.finished(h.op)
		return
	}
	h.unlock()
}

// under is the session that the hold is used in: its own, or for a zombie the one after it. The engine refuses 0.
func (h *hold) under() uint64 {
	if h.op.Zombie && h.a.own() != 0 && h.a.session != h.session {
		return h.a.session
	}
	if h.a.c.replaced(h.session, h.instance) {
		h.a.c.w.count("a hold is used whose session the same process has taken over")
		return 0
	}
	return h.session
}

func (h *hold) unlock() {
	h.stop()
	for _, x := range h.also {
		req := &dlmv1.Request{Op: &dlmv1.Request_Release{Release: &dlmv1.Release{Lock: x.GetLock(), Token: x.GetToken()}}}
		h.a.do(h.op, h.under(), req, func(engine.Completion) {})
	}
	h.release(h.op.HandOver)
}

// release lets go of the lock, in favour of somebody if it is to be handed over.
func (h *hold) release(handOver bool) {
	a, session, deadline := h.a, h.under(), h.a.deadlineIn(h.op.Deadline)
	to := uint64(0)
	if handOver && !a.closed {
		to = a.c.w.logCheck.Candidate(h.op.Lock, h.op.Which)
		if h.op.Which%4 == 0 {
			to = a.c.w.recentSession(h.op.Which / 4) // who may not wait at all
		}
	}
	h.declare(session, to)
	var id engine.Call
	if h.op.Background && to == 0 {
		a.c.w.count("release in the background")
		id = a.eng().Release(a.c.read(), session, h.op.Lock, h.current())
	} else {
		id = a.eng().HandOver(a.c.read(), deadline, session, h.op.Lock, h.current(), to)
	}
	what := asked{session: session, op: &dlmv1.Request{Op: &dlmv1.Request_Release{Release: &dlmv1.Release{Lock: h.op.Lock, Token: h.current(), To: to}}}}
	a.c.made(id, deadline, what, func(d engine.Completion) {
		a.check(session, d.Err)
		if to != 0 && errors.Is(d.Err, engine.ErrAlreadyHeld) { // others of the session still use it
			h.release(false)
			return
		}
		a.finished(h.op)
	})
}

func (a *actor) query(op *plan.Op) {
	r := &dlmv1.Read{}
	switch op.Which % 8 {
	case 0, 1:
		r.Op = &dlmv1.Read_GetLock{GetLock: &dlmv1.GetLock{Lock: op.Lock}}
	case 2:
		r.Op = &dlmv1.Read_ListLocks{ListLocks: &dlmv1.ListLocks{
			Prefix: "lock-", After: "lock-" + strconv.FormatUint(op.Which/7%3, 10), Limit: 1 + op.Which/7%3,
		}}
	case 3:
		r.Op = &dlmv1.Read_ListSessions{ListSessions: &dlmv1.ListSessions{After: op.Which / 7 % 3, Limit: 1 + op.Which/7%5}}
	case 4:
		r.Op = &dlmv1.Read_CheckToken{CheckToken: &dlmv1.CheckToken{Lock: op.Lock, Token: a.checked(op)}}
	case 5:
		r.Op = &dlmv1.Read_ReadFile{ReadFile: &dlmv1.ReadFile{File: op.File, Offset: op.Which / 7 % 500, Bytes: 1 + op.Which/7%9000}}
	case 6:
		r.Op = &dlmv1.Read_GetStatus{GetStatus: &dlmv1.GetStatus{}}
	default:
		r.Op = &dlmv1.Read_ListFiles{ListFiles: &dlmv1.ListFiles{}}
	}
	deadline := a.deadlineIn(op.Deadline)
	a.c.made(a.eng().Query(a.c.read(), deadline, r), deadline, asked{read: r}, func(engine.Completion) { a.finished(op) })
}

// checked is the token that a check asks about.
func (a *actor) checked(op *plan.Op) uint64 {
	if op.Recent {
		return a.c.w.tokenOf(op.Lock, op.Which>>3)
	}
	return a.c.w.oldToken(op.Which)
}
