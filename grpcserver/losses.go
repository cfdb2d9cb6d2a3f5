package grpcserver

import (
	"slices"
	"sync"

	dlmv1 "dlm/api/dlm/v1"
	"dlm/core"
	"dlm/grpcserver/web"
)

// unrecordedLosses are the latest losses in entries that are too old to record a history. They keep
// /v1/losses working while a member of release 0.3 is in the cluster.
type unrecordedLosses struct {
	mu   sync.Mutex
	last []*dlmv1.EndedHold // oldest first
}

var endOfLoss = map[dlmv1.Reason]dlmv1.EndedHold_End{
	dlmv1.Reason_REASON_SESSION_EXPIRED: dlmv1.EndedHold_END_SESSION_EXPIRED,
	dlmv1.Reason_REASON_SESSION_REVOKED: dlmv1.EndedHold_END_SESSION_REVOKED,
	dlmv1.Reason_REASON_LOCK_REVOKED:    dlmv1.EndedHold_END_REVOKED,
	dlmv1.Reason_REASON_HOLD_LIMIT:      dlmv1.EndedHold_END_HOLD_LIMIT,
}

func (l *unrecordedLosses) entry(stamp uint64, out core.Output) {
	if out.Version >= core.Version4 {
		return
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	for i := range out.Events {
		if e := &out.Events[i]; e.Kind == core.EventLost {
			l.last = append(l.last, &dlmv1.EndedHold{
				Lock: e.Lock, Token: e.Token, Session: e.Session, Label: e.Label,
				Ended: stamp, HeldNanos: stamp - e.Since, End: endOfLoss[e.Reason], Why: e.Why, ByLabel: e.ByLabel,
			})
			l.last = l.last[max(len(l.last)-web.MaxLosses, 0):]
		}
	}
}

// latest begins with the newest.
func (l *unrecordedLosses) latest() []*dlmv1.EndedHold {
	l.mu.Lock()
	defer l.mu.Unlock()
	all := slices.Clone(l.last)
	slices.Reverse(all)
	return all
}
