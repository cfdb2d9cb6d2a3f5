package endings

import (
	"slices"
	"time"

	dlmv1 "dlm/api/dlm/v1"
	"dlm/client"
)

// The schedule of every combination, counted from the grant.
const (
	ttl       = 8 * time.Second
	renewal   = ttl / 3 // the longest time between two keep-alives
	leadStop  = ttl / 4 // how much earlier than the loss Lead cancels its function
	firstAt   = 3 * time.Second
	secondAt  = 6 * time.Second
	rivalAt   = 9 * time.Second
	endAt     = 10 * time.Second
	revokeAt  = endAt + time.Second // a revocation that follows another event
	outage    = 20 * time.Second
	reconnect = 3 * time.Second // the longest time that a client needs to find the restarted server

	shortMinimum = 2 * time.Second
	longMinimum  = 90 * time.Second
	lockDelay    = 30 * time.Second
	holdLimit    = 45 * time.Second
)

// span is a time that is known to lie between two bounds.
type span struct{ from, to time.Duration }

func at(t time.Duration) span { return span{t, t} }

func (s span) plus(d time.Duration) span { return span{s.from + d, s.to + d} }

func (s span) notBefore(o span) span { return span{max(s.from, o.from), max(s.to, o.to)} }

// result is what other clients see of a hold's end.
type result struct {
	next    span // when the next client gets the lock
	end     dlmv1.EndedHold_End
	givenUp bool
	exit    uint32 // 0 if the history has none
}

var lossOf = map[client.End]dlmv1.EndedHold_End{
	client.Finished:       0,
	client.NotStarted:     0,
	client.OutOfLease:     dlmv1.EndedHold_END_SESSION_EXPIRED,
	client.OutOfHoldLimit: dlmv1.EndedHold_END_HOLD_LIMIT,
	client.Aborted:        dlmv1.EndedHold_END_ABORTED,
}

// report is what the callers of a hold have declared, taken together.
type report struct {
	workEnded  bool
	notStarted bool
	loss       dlmv1.EndedHold_End
	exit       uint32
}

// declared follows the comment of Lock.SetOutcome.
func (c combination) declared(outcomes []outcome) (r report) {
	stepRemains := c.way.stepRemains && !c.ending.unlocks
	var remaining []outcome // the latest of each caller that still uses the hold
	var departed outcome
	for i, o := range outcomes {
		o.byStep = c.way.byStep[i]
		if o.byStep && !stepRemains {
			departed = o
			continue
		}
		remaining = slices.DeleteFunc(remaining, func(p outcome) bool { return p.byStep == o.byStep })
		remaining = append(remaining, o)
	}
	callers := 1
	if stepRemains {
		callers = 2
	}
	r.workEnded = len(remaining) == callers
	r.notStarted, r.exit = r.workEnded, departed.exit
	if departed.byStep && departed.end != client.NotStarted {
		r.notStarted = false
	}
	if !r.workEnded {
		r.loss = lossOf[departed.end]
	}
	for _, o := range remaining {
		r.notStarted = r.notStarted && o.end == client.NotStarted
		if lossOf[o.end] != 0 {
			r.loss = lossOf[o.end]
		}
		if o.exit != 0 {
			r.exit = o.exit
		}
	}
	return r
}

// before returns what was declared before the work was told to stop.
func (c combination) before() report {
	if c.late {
		return c.declared(c.outcomes[:len(c.outcomes)-1])
	}
	return c.declared(c.outcomes)
}

// after returns what was declared when the work had stopped.
func (c combination) after() report { return c.declared(c.outcomes) }

// atClose returns what a Close reports. It waits only for the function of a Do or a Lead.
func (c combination) atClose() report {
	if c.way.guarded {
		return c.after()
	}
	return c.before()
}

// lost follows LockDelay: nobody gets the lock for that long after a loss.
func (c combination) lost(when span, end dlmv1.EndedHold_End, givenUp bool, exit uint32) result {
	return result{next: when.plus(c.options.lockDelay), end: end, givenUp: givenUp, exit: exit}
}

// released follows "Minimum hold times" in docs/guarantees.md. Time without a leader does not count.
func (c combination) released(when, withoutLeader span, end dlmv1.EndedHold_End, r report) result {
	if r.loss != 0 {
		return c.lost(when, r.loss, true, r.exit)
	}
	if !r.notStarted && c.options.minimum > endAt {
		when = when.notBefore(withoutLeader.plus(c.options.minimum))
	}
	return result{next: when, end: end, exit: r.exit}
}

func afterUnlock(c combination) result {
	return c.released(at(endAt), span{}, dlmv1.EndedHold_END_RELEASED, c.after())
}

// A hold that is handed over is neither delayed nor kept.
func afterHandOver(c combination) result {
	return result{next: at(endAt), end: dlmv1.EndedHold_END_HANDED_OVER, exit: c.after().exit}
}

func afterClose(c combination) result {
	return c.released(at(endAt), span{}, dlmv1.EndedHold_END_SESSION_CLOSED, c.atClose())
}

// The server hears nothing more. The session expires, and the hold is kept all the same.
func afterSilence(c combination) result {
	expiry := span{endAt - renewal + ttl, endAt + ttl}
	r := c.lost(expiry, dlmv1.EndedHold_END_SESSION_EXPIRED, false, 0)
	r.next = r.next.notBefore(at(c.options.minimum))
	return r
}

var (
	afterRestart = span{endAt + outage, endAt + outage + reconnect}
	// The last log entry before the crash may be one keep-alive old.
	stoodStill = span{outage, outage + renewal + reconnect}
)

// The lease expires only in the client, whose Close then says whether the work had ended.
func afterOutage(c combination) result {
	r := c.atClose()
	if c.way.leads || !c.before().workEnded {
		r.loss = dlmv1.EndedHold_END_SESSION_EXPIRED
	}
	return c.released(afterRestart, stoodStill, dlmv1.EndedHold_END_SESSION_CLOSED, r)
}

// The session is lost before the release is answered, but the cluster is still told how the work ended.
func afterUnlockInOutage(c combination) result {
	return c.released(afterRestart, stoodStill, dlmv1.EndedHold_END_SESSION_CLOSED, c.after())
}

// The client gives the hold up, early by the drift bound. It is not kept.
func afterHoldLimit(c combination) result {
	when := span{holdLimit - holdLimit/100, holdLimit}
	if c.way.leads {
		when = when.plus(-leadStop)
	}
	return c.lost(when, dlmv1.EndedHold_END_HOLD_LIMIT, true, c.after().exit)
}

func afterRevocation(c combination) result {
	return c.lost(at(endAt), dlmv1.EndedHold_END_REVOKED, false, c.after().exit)
}

func afterSessionRevocation(c combination) result {
	return c.lost(at(endAt), dlmv1.EndedHold_END_SESSION_REVOKED, false, c.after().exit)
}

func afterRevokingTheDead(c combination) result {
	return c.lost(at(revokeAt), dlmv1.EndedHold_END_REVOKED, false, 0)
}

// thenRevoked frees a kept hold at once. It neither ends a lock-delay nor changes the history.
func thenRevoked(first func(combination) result) func(combination) result {
	return func(c combination) result {
		r := first(c)
		if !r.givenUp && r.next.from > revokeAt {
			r.next = at(revokeAt)
		}
		return r
	}
}
