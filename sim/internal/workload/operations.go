package workload

import (
	"strconv"
	"time"

	dlmv1 "dlm/api/dlm/v1"
	"dlm/client/engine"
	"dlm/sim/internal/observe"
	"dlm/sim/spec"
)

// run begins an operation.
func (a *actor) run(op *spec.Op) {
	if a.stopped || a.ownSession() == 0 {
		a.finish(op)
		return
	}
	switch op.Kind {
	case spec.OpLock:
		a.lock(op)
	case spec.OpStale:
		a.write(op, a.staleRequest(op))
	case spec.OpRead:
		a.read(op, a.pickRead(op))
	case spec.OpRevoke:
		a.revoke(op)
	case spec.OpRevokeSess:
		a.revokeSession(op)
	case spec.OpClose:
		a.close(a.finisher(op))
	case spec.OpTakeOver:
		a.takeOver(op)
	case spec.OpHistory:
		a.history(op)
	case spec.OpPool:
		a.write(op, &dlmv1.Request{Op: &dlmv1.Request_ChangePool{ChangePool: poolChange(op)}})
	case spec.OpWatch:
		a.watch(op)
	case spec.OpSetRights:
		a.setRights(op)
	case spec.OpSetLimits:
		change := &dlmv1.SetLimits{Limits: op.Limits.Message()}
		a.write(op, &dlmv1.Request{Op: &dlmv1.Request_SetLimits{SetLimits: change}})
	}
}

// poolChange uses so few slots that holders, waiters and changes meet often.
func poolChange(op *spec.Op) *dlmv1.ChangePool {
	if op.Pools != nil {
		return listedChange(op.Lock, op.Pools)
	}
	change, n := &dlmv1.ChangePool{Pool: op.Lock}, op.Which/10
	switch op.Which % 10 {
	case 0, 1, 2, 3:
		change.Kind, change.Size = dlmv1.ChangePool_KIND_SET_SIZE, n%7
	case 4, 5:
		change.Kind, change.Slot, change.Why = dlmv1.ChangePool_KIND_DISABLE, n%4, "sim"
	case 6, 7, 8:
		change.Kind, change.Slot = dlmv1.ChangePool_KIND_ENABLE, n%4
	default:
		change.Kind = dlmv1.ChangePool_KIND_REMOVE
	}
	return change
}

func listedChange(pool string, c *spec.PoolChange) *dlmv1.ChangePool {
	change := &dlmv1.ChangePool{
		Pool: pool, Kind: dlmv1.ChangePool_KIND_DISABLE, Slots: c.Slots, Names: c.Names,
		Prune: c.Prune, NameHeld: c.NameHeld, DryRun: c.DryRun, Merge: c.Merge,
		Selector: c.Selector, WholePool: c.WholePool, Why: c.Why,
	}
	if c.ByWhy {
		change.Removes = dlmv1.ChangePool_REMOVES_WHY
	} else if c.OnlyReason {
		change.Removes = dlmv1.ChangePool_REMOVES_ONLY
	}
	if c.Enable {
		change.Kind = dlmv1.ChangePool_KIND_ENABLE
	}
	for _, d := range c.Inventory {
		change.Kind = dlmv1.ChangePool_KIND_APPLY
		slot := &dlmv1.ChangePool_Slot{Name: d.Name, Attributes: d.Attributes}
		if d.Pinned {
			slot.Number = new(d.Number)
		}
		change.Inventory = append(change.Inventory, slot)
	}
	return change
}

// write performs an operation that consists of one request.
func (a *actor) write(op *spec.Op, request *dlmv1.Request) {
	a.call(op, a.session, request, a.finisher(op))
}

// read performs an operation that consists of one read.
func (a *actor) read(op *spec.Op, read *dlmv1.Read) {
	deadline := a.deadlineIn(op.Deadline)
	id := a.client.Engine.Query(a.now(), deadline, read)
	a.track(id, observe.Call{Deadline: deadline, Read: read}, a.finisher(op))
}

// staleRequest uses a token that any actor was granted at any time.
func (a *actor) staleRequest(op *spec.Op) *dlmv1.Request {
	token := a.known.anyToken(op.Which)
	switch op.Which / 7 % 3 {
	case 0:
		return a.appendRequest(op, token)
	case 1:
		return releaseRequest(op.Lock, token, 0)
	}
	return renewRequest(op.Lock, token, 0)
}

func (a *actor) pickRead(op *spec.Op) *dlmv1.Read {
	r, n := &dlmv1.Read{}, op.Which/7
	switch op.Which % 8 {
	case 0, 1:
		r.Op = &dlmv1.Read_GetLock{GetLock: &dlmv1.GetLock{Lock: op.Lock}}
	case 2:
		after := "lock-" + strconv.FormatUint(n%3, 10)
		r.Op = &dlmv1.Read_ListLocks{ListLocks: &dlmv1.ListLocks{Prefix: "lock-", After: after, Limit: 1 + n%3}}
	case 3:
		r.Op = &dlmv1.Read_ListSessions{ListSessions: &dlmv1.ListSessions{After: n % 3, Limit: 1 + n%5}}
	case 4:
		token := a.known.anyToken(op.Which)
		if op.Recent {
			token = a.known.recentTokenOf(op.Lock, op.Which/8)
		}
		r.Op = &dlmv1.Read_CheckToken{CheckToken: &dlmv1.CheckToken{Lock: op.Lock, Token: token}}
	case 5:
		r.Op = &dlmv1.Read_ReadFile{ReadFile: &dlmv1.ReadFile{File: op.File, Offset: n % 500, Bytes: 1 + n%9000}}
	case 6:
		r.Op = &dlmv1.Read_GetStatus{GetStatus: &dlmv1.GetStatus{}}
	default:
		r.Op = &dlmv1.Read_ListFiles{ListFiles: &dlmv1.ListFiles{}}
	}
	return r
}

// history reads a page of the history. With Op.Report it reports an exit instead, under a recent token
// of the lock, which usually belongs to another session.
func (a *actor) history(op *spec.Op) {
	if op.Report {
		a.write(op, exitReport(op, a.known.recentTokenOf(op.Lock, op.Which)))
		return
	}
	list := &dlmv1.ListHistory{Losses: op.Which%3 == 0, Limit: op.Which / 3 % 4}
	if op.Which/12%2 == 1 {
		list.After = op.Which / 24 % 20
	}
	switch op.Which / 480 % 3 {
	case 0:
		list.Lock = op.Lock
	case 1:
		list.Prefix = op.Lock[:len(op.Lock)/2]
	}
	a.read(op, &dlmv1.Read{Op: &dlmv1.Read_ListHistory{ListHistory: list}})
}

func (a *actor) setRights(op *spec.Op) {
	if a.cluster.Config.Tokens && !a.cluster.Config.TokenFiles { // the next connection presents another access token
		a.client.Engine.CredentialsChanged(a.now())
	}
	rights := &dlmv1.Rights{Version: a.log.Rights.Version, Text: op.Rights}
	a.write(op, &dlmv1.Request{Op: &dlmv1.Request_SetRights{SetRights: &dlmv1.SetRights{Rights: rights}}})
}

// revoke revokes a lock or one of its holds, once or twice.
func (a *actor) revoke(op *spec.Op) {
	token := uint64(0) // every holder
	switch {
	case op.Recent:
		token = a.known.recentTokenOf(op.Lock, op.Which)
	case op.Which%3 == 0:
		token = a.known.recentToken(op.Which)
	}
	session, pending := a.session, 1
	done := func(engine.Completion) {
		pending--
		if pending == 0 {
			a.finish(op)
		}
	}
	send := func(now bool) {
		if a.stopped {
			done(engine.Completion{})
			return
		}
		revoke := &dlmv1.Revoke{Lock: op.Lock, Token: token, Now: now, Why: "sim"}
		a.call(op, session, &dlmv1.Request{Op: &dlmv1.Request_Revoke{Revoke: revoke}}, done)
	}
	if op.Again > 0 {
		pending++
		a.client.Later(op.Again, func() { send(op.AgainNow) })
	}
	send(op.Now)
}

func (a *actor) revokeSession(op *spec.Op) {
	victim := a.known.anySession(op.Which)
	if op.Which%2 == 0 {
		victim = a.known.recentSession(op.Which / 2)
	}
	if victim == a.session {
		a.finish(op)
		return
	}
	revoke := &dlmv1.RevokeSession{Session: victim, Now: op.Now, Why: "sim"}
	a.write(op, &dlmv1.Request{Op: &dlmv1.Request_RevokeSession{RevokeSession: revoke}})
}

// takeOver closes the actor's session, and attaches that of another actor, which may still be using it.
func (a *actor) takeOver(op *spec.Op) {
	victim := a.known.recentSession(op.Which)
	if op.Which%3 > 0 {
		victim = a.known.recentHolder(op.Which / 3)
	}
	if victim == a.session || victim == 0 {
		a.finish(op)
		return
	}
	a.close(ignoreResult)
	a.opening = true
	a.attach(victim, func(d engine.Completion) {
		a.opening = false
		a.tookOver(op, d)
		if op.Async { // the step for the next operation found no session
			a.step()
		}
	})
}

// tookOver works under the session's first hold. Its other holds last until the session ends or the
// workload stops.
func (a *actor) tookOver(op *spec.Op, d engine.Completion) {
	if d.Err != nil {
		a.finish(op)
		return
	}
	a.cluster.Count("take-over")
	a.adopt(d)
	holds := d.Answer.GetHolds()
	if len(holds) == 0 {
		a.finish(op)
		return
	}
	if a.stopped {
		for _, other := range holds[1:] {
			a.Release(a.client.Hold(a.session, other.GetLock(), modeOf(other)), true)
		}
	}
	work := *op
	work.Lock = holds[0].GetLock()
	work.AtLeast = time.Duration(holds[0].GetMinHoldNanos())
	h := a.newHold(&work)
	h.keepUntil = a.client.LocalTime() + time.Duration(holds[0].GetMinHoldLeftNanos())
	h.mode.Token = holds[0].GetToken()
	h.scheduleStep()
}
