package sim

import (
	"time"

	dlmv1 "dlm/api/dlm/v1"
	"dlm/client/engine"
	"dlm/sim/plan"
)

// keptOnFor is the hold limit with which an actor leaves a hold behind, like `dlm lock --at-least`.
const keptOnFor = 300 * time.Millisecond

// history reads a page of the history. Now and then it reports an exit instead, under a recent token
// of the lock, which usually belongs to another session.
func (a *actor) history(op *plan.Op) {
	done := func(engine.Completion) { a.finished(op) }
	if op.Report {
		a.do(op, a.session, exitReport(op, a.c.w.tokenOf(op.Lock, op.Which)), done)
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
	read, deadline := &dlmv1.Read{Op: &dlmv1.Read_ListHistory{ListHistory: list}}, a.deadlineIn(op.Deadline)
	a.c.made(a.eng().Query(a.c.read(), deadline, read), deadline, asked{read: read}, done)
}

func exitReport(op *plan.Op, token uint64) *dlmv1.Request {
	report := &dlmv1.ReportExit{Lock: op.Lock, Token: token, Status: uint32(op.Which % 3)}
	return &dlmv1.Request{Op: &dlmv1.Request_ReportExit{ReportExit: report}}
}

// reportExit reports that the work under the hold has ended. The release does not wait for it, and may
// overtake it. A hold that is never released gets a hold limit instead.
func (h *hold) reportExit() {
	h.a.do(h.op, h.under(), exitReport(h.op, h.current()), func(engine.Completion) {
		if h.op.Forget && !h.a.closed {
			renew := &dlmv1.Renew{Lock: h.op.Lock, Token: h.current(), HoldLimitNanos: uint64(keptOnFor)}
			h.a.do(h.op, h.under(), &dlmv1.Request{Op: &dlmv1.Request_Renew{Renew: renew}}, func(engine.Completion) {})
		}
	})
}

// declare says how the work under a hold has ended, just before its last user releases it.
func (h *hold) declare(session, to uint64) {
	e, token := h.a.eng(), h.current()
	now := h.a.c.read()
	if !e.Held(now, session, h.op.Lock, token) || e.Users(session, token) > 1 {
		return
	}
	o := outcome{session: session, instance: h.instance, lock: h.op.Lock, token: token}
	if h.op.Declare {
		ending := &dlmv1.Ending{ExitStatus: new(uint32(h.op.Which % 5))}
		if h.op.Which/5%4 == 0 {
			ending.Kind = dlmv1.Ending_Kind(1 + h.op.Which/20%3)
		}
		e.Declare(session, token, ending, true)
		o.lost, o.exitStatus = ending.IsLoss() && to == 0, ending.ExitStatus
	}
	if now < h.keepUntil && !o.lost && to == 0 {
		o.keep = h.op.AtLeast
	}
	h.a.c.w.outcomes.told = append(h.a.c.w.outcomes.told, o)
}

// wallMillis is the server's wall clock. It runs at the wrong speed on most machines, and jumps either
// way when they restart. It is never ahead, because a restore relies on that (G3).
func (s *server) wallMillis() int64 {
	return s.w.sim.Now().Milliseconds() / (1 + int64(s.member()+s.life)%3)
}
