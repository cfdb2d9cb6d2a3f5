package sim

import (
	"errors"
	"time"

	dlmv1 "dlm/api/dlm/v1"
	"dlm/client/engine"
	"dlm/core"
	"dlm/sim/internal/check"
)

// outcomeChecker compares what an engine tells the cluster about the end of a hold with what it has
// told its application. The log's checker then compares the history with those requests.
type outcomeChecker struct {
	w           *World
	told        []outcome
	withMinimum map[uint64]bool // by token
}

// outcome is how a hold has ended for its application.
type outcome struct {
	session, instance uint64
	lock              string
	token             uint64
	lost              bool
	keep              time.Duration // of a hold that was finished within its minimum hold time
	exitStatus        *uint32
}

func (x *outcomeChecker) event(c *client, e *engine.Event) {
	expired := errors.Is(e.Err, engine.ErrHoldLimit) || errors.Is(e.Err, engine.ErrExpired)
	if e.Kind != engine.EventLockLost || !expired {
		return
	}
	x.told = append(x.told, outcome{
		session: e.Session, instance: c.instances[e.Session], lock: e.Lock, token: e.Token, lost: true,
	})
}

// isKeptByClient reports whether an engine may postpone a release, because the cluster cannot keep
// the lock for its minimum hold time.
func (x *outcomeChecker) isKeptByClient(token uint64) bool {
	return x.w.oldest() < core.Version5 && x.withMinimum[token]
}

// sent takes a request that leaves a client.
func (x *outcomeChecker) sent(c *client, r *dlmv1.Request) {
	if r.GetClose() == nil && r.GetRelease() == nil || x.w.oldest() < core.Version5 {
		return
	}
	for _, o := range x.told {
		if o.isEndedBy(r) && x.isValid(o) {
			x.w.checked("G6 outcomes")
			x.compare(c, o, check.EndingOf(r, o.token))
		}
	}
}

func (o outcome) isEndedBy(r *dlmv1.Request) bool {
	if r.GetSession() != o.session || r.GetInstance() != o.instance {
		return false
	}
	return r.GetClose() != nil || r.GetRelease().GetToken() == o.token && r.GetRelease().GetLock() == o.lock
}

// isValid reports whether a request can still decide how the hold is recorded.
func (x *outcomeChecker) isValid(o outcome) bool {
	h := x.w.logCheck.Lock(o.lock).Hold(o.token)
	return h != nil && !h.Revoked && !h.Kept()
}

func (x *outcomeChecker) compare(c *client, o outcome, sent *dlmv1.Ending) {
	switch {
	case o.lost != sent.IsLoss():
		x.w.fail("G6", "client %d tells its application that token %d of %q is lost: %v, but ends it with {%v}",
			c.id, o.token, o.lock, o.lost, sent)
	case sent.GetKeepNanos() < uint64(o.keep):
		x.w.fail("G1", "client %d ends token %d of %q with {%v}, within its minimum hold time of %v",
			c.id, o.token, o.lock, sent, o.keep)
	case o.exitStatus != nil && (!sent.HasExitStatus() || sent.GetExitStatus() != *o.exitStatus):
		x.w.fail("G6", "client %d ends token %d of %q with {%v}, but its exit status is %d",
			c.id, o.token, o.lock, sent, *o.exitStatus)
	}
}
