package core

import (
	"slices"

	dlmv1 "dlm/api/dlm/v1"
)

// expiredKept bounds how many unreleased hold-limit losses are remembered for one session (G10).
// Unlike revoked holds they cannot count against holds_per_session: a client may use the hold limit
// instead of ever releasing.
const expiredKept = 1024

// expiredHolds lists a session's holds that reached their hold limit, and that the client has not
// released since, oldest first. Only reads use it, so it does not affect Apply.
type expiredHolds []*dlmv1.Loss

// add records a loss if a hold limit caused it.
func (x *expiredHolds) add(l *dlmv1.Loss) {
	if l.Reason == dlmv1.Reason_REASON_HOLD_LIMIT {
		all := append(*x, l)
		*x = all[max(0, len(all)-expiredKept):]
	}
}

// released forgets a hold, if it is listed.
func (x *expiredHolds) released(lock string, token uint64) {
	*x = slices.DeleteFunc(*x, func(l *dlmv1.Loss) bool { return l.Token == token && l.Lock == lock })
}

// listExpiring answers a ListHolds with `expiring`: it returns the session's losses, and the valid hold
// whose hold limit ends first. Both come from the same log index, so each hold of the session is either
// among the losses or lasts at least until the returned hold's deadline.
func (c *Core) listExpiring(a *dlmv1.ReadAnswer, s *session) {
	a.Current = true
	var first *hold
	for h := range s.holds.All() {
		c.scanned++
		if h.revoked || h.deadline() == 0 {
			continue
		}
		if first == nil || h.deadline() < first.deadline() {
			first = h
		}
	}
	if first != nil {
		a.Holds = []*dlmv1.Hold{holdMessage(first)}
	}
	bytes := 0
	for _, l := range append(s.unacknowledgedLosses(), s.expired...) {
		bytes += len(l.Lock) + len(l.Why) + 32
		if bytes > responseBytes {
			a.More = true
			return
		}
		a.Losses = append(a.Losses, l)
	}
}
