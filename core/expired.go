package core

import (
	"slices"

	dlmv1 "dlm/api/dlm/v1"
)

// expiredKept bounds how many unreleased hold-limit losses are remembered for one session (G10).
// Unlike revoked holds they cannot count against holds_per_session: a client may use the hold limit
// instead of ever releasing.
const expiredKept = 1024

// expiredHolds lists, by session, the holds that reached their hold limit and that the client has
// not released since, oldest first.
//
// Only reads use it. Apply decides nothing by it, and it is in no snapshot and no hash. A table that
// is restored starts with the losses that its sessions remember, so it may report a released hold
// again until the client repeats the release.
type expiredHolds map[uint64][]*dlmv1.Loss

// add records a loss if a hold limit caused it.
func (x expiredHolds) add(session uint64, l *dlmv1.Loss) {
	if l.Reason == dlmv1.Reason_REASON_HOLD_LIMIT {
		all := append(x[session], l)
		x[session] = all[max(0, len(all)-expiredKept):]
	}
}

// released forgets a hold, if it is listed.
func (x expiredHolds) released(session uint64, lock string, token uint64) {
	x[session] = slices.DeleteFunc(x[session], func(l *dlmv1.Loss) bool { return l.Token == token && l.Lock == lock })
	if len(x[session]) == 0 {
		delete(x, session)
	}
}

// listExpiring answers a ListHolds with `expiring`. Both parts describe one log position, so every hold
// is either among the losses or lasts at least until the deadline that is named.
func (c *Core) listExpiring(a *dlmv1.ReadAnswer, s *session) {
	a.Current = true
	var first *hold
	for h := range s.holds.all() {
		c.scanned++
		if !h.revoked && h.deadline() != 0 && (first == nil || h.deadline() < first.deadline()) {
			first = h
		}
	}
	if first != nil {
		a.Holds = []*dlmv1.Hold{holdMessage(first)}
	}
	bytes := 0
	for _, l := range append(s.unconfirmedLosses(), c.sessions.expired[s.id]...) {
		if bytes += len(l.Lock) + len(l.Why) + 32; bytes > responseBytes {
			a.More = true
			return
		}
		a.Losses = append(a.Losses, l)
	}
}
