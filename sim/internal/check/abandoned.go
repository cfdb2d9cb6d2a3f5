package check

import (
	"slices"
	"time"

	dlmv1 "dlm/api/dlm/v1"
	"dlm/sim/internal/model"
	"dlm/sim/internal/observe"
	"dlm/sim/spec"
)

// abandonChecker requires that an abandoned append, delete or Renew does no harm later:
//
//   - It does not take effect after a call of the same hold that was made afterwards (G6).
//   - Its hold limit no longer counts once a later Renew has succeeded (L4).
type abandonChecker struct {
	*Suite
	byHold     map[holdID][]*holdCall
	unapplied  map[model.RequestID]*holdCall // those that were sent
	missedTime map[int]bool                  // by client: its clock has stood still, which shortens limits
}

type holdID struct {
	client                      int
	incarnation, session, token uint64
}

// holdCall is an append, a delete or a Renew.
type holdCall struct {
	*observe.Call
	beganLocally time.Duration
	after        []*holdCall // those that had been abandoned when it was made

	sent, ended, abandoned bool
	concurrent             bool   // it is a Renew, and another one was open at the same time
	overtakenAt            uint64 // the log index of a later call's success, or 0
}

func watchAbandonedCalls(s *Suite) {
	c := &abandonChecker{s, map[holdID][]*holdCall{}, map[model.RequestID]*holdCall{}, map[int]bool{}}
	s.On.CallMade.Subscribe(c.callMade)
	s.On.RequestSent.Subscribe(c.requestSent)
	s.On.EntryApplied.Subscribe(c.entryApplied)
	s.On.CallEnded.Subscribe(c.callEnded)
	s.On.FrameReceived.Subscribe(func(f observe.ServerFrame) {
		if f.MissedTime {
			c.missedTime[f.Client.ID()] = true
		}
	})
}

// holdOf returns the hold under which a request writes or renews. Its token is 0 for other requests.
func holdOf(client observe.Client, session uint64, r *dlmv1.Request) holdID {
	token := max(r.GetAppend().GetToken(), r.GetDelete().GetToken(), r.GetRenew().GetToken())
	return holdID{client.ID(), client.Incarnation(), session, token}
}

func sequenceOf(r *dlmv1.Request) model.RequestID {
	return model.RequestID{Session: r.GetSession(), Instance: r.GetInstance(), Sequence: r.GetSequence()}
}

func (k *holdCall) renews() bool { return k.Request.GetRenew() != nil }

func (c *abandonChecker) callMade(call *observe.Call) {
	id := holdOf(call.Client, call.Session, call.Request)
	if id.token == 0 {
		return
	}
	k := &holdCall{Call: call, beganLocally: call.Client.LocalTime()}
	for _, earlier := range c.byHold[id] {
		if earlier.abandoned {
			k.after = append(k.after, earlier)
		}
		if !earlier.ended && earlier.renews() && k.renews() {
			earlier.concurrent, k.concurrent = true, true
		}
	}
	c.byHold[id] = append(c.byHold[id], k)
}

// requestSent matches a request with its call, by the operation that the two share.
func (c *abandonChecker) requestSent(r observe.Request) {
	for _, k := range c.byHold[holdOf(r.Client, r.GetSession(), r.Request)] {
		if !k.sent && k.Request.GetOp() == r.GetOp() {
			k.sent = true
			c.unapplied[sequenceOf(r.Request)] = k
		}
	}
}

func (c *abandonChecker) entryApplied(e observe.Entry) {
	for _, r := range e.Requests {
		k := c.unapplied[sequenceOf(r)]
		if k == nil {
			continue
		}
		own := model.OwnAnswer(e.Output.Answers, r)
		if own < 0 || e.Output.Answers[own].GetReason() != dlmv1.Reason_REASON_OK {
			continue
		}
		delete(c.unapplied, sequenceOf(r))
		if k.overtakenAt != 0 {
			c.Fail("G6", "position %d: an abandoned call of session %d takes effect after a later one at position %d: %v",
				e.Index, k.Session, k.overtakenAt, r)
		}
		for _, earlier := range k.after {
			c.Checked("G6 abandoned calls")
			earlier.overtakenAt = e.Index
		}
	}
}

func (c *abandonChecker) callEnded(r observe.Result) {
	for _, k := range c.byHold[holdOf(r.Call.Client, r.Call.Session, r.Call.Request)] {
		if k.Call != r.Call {
			continue
		}
		k.ended, k.abandoned = true, r.Answer == nil
		if r.Err == nil && k.supersedesRenew() {
			c.checkLimit(k, r.Answer)
		}
	}
}

func (k *holdCall) supersedesRenew() bool {
	return k.renews() && !k.concurrent && slices.ContainsFunc(k.after, (*holdCall).renews)
}

// checkLimit requires that a hold lasts as long as its session and the answer to its Renew allow.
func (c *abandonChecker) checkLimit(k *holdCall, a *dlmv1.Answer) {
	library, op := k.Client.Library(), k.Request.GetRenew()
	end, held := library.LeaseEnd(k.Session, op.GetLock(), op.GetToken())
	if !held || c.missedTime[k.Client.ID()] {
		return
	}
	c.Checked("L4 abandoned renewals")
	want, _ := library.SessionEnd(k.Session)
	if a.GetHoldDeadline() != 0 {
		rho := 1 + float64(max(c.Config.DriftPPM, spec.RaisedDriftPPM))/1e6
		limit := time.Duration(float64(a.GetHoldDeadline()-a.GetStamp()) / rho)
		want = min(want, k.beganLocally+limit)
	}
	if early := want - end; early > time.Microsecond { // allows for rounding
		c.Fail("L4", "client %d would end token %d early by %v, although a Renew has succeeded since it abandoned one",
			k.Client.ID(), op.GetToken(), early)
	}
}
