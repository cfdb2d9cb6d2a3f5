package frontend

import (
	"time"

	dlmv1 "dlm/api/dlm/v1"
)

// A request for another client's session is denied without being logged, so that it cannot interfere
// with the owner's. That denial is final, so it has an index and a stamp. Go clients up to release 0.7
// constrain the stamp from both sides:
//
//   - They take it as a clock sample. That of the last entry would stretch their leases by its age.
//   - They take a lower stamp in a later answer for a rollback. The leader's clock would cause that
//     after a failover, because the next leader resumes from the last entry.
//
// So on a stream, the denial waits for the next batch and gets its stamp. It is as urgent as a
// keep-alive, which bounds the entries that denied clients can cause.

// heldDenial is a final denial that waits for a stamp.
type heldDenial struct {
	conn      uint64
	principal string
	answer    *dlmv1.Answer
	since     time.Duration
}

// denialQueue holds those denials in order of arrival.
type denialQueue struct {
	held     []heldDenial
	proposed int // so many of the first ones have a batch in flight
}

// waitingSince returns the arrival time of the oldest denial that has no batch.
func (q *denialQueue) waitingSince() (time.Duration, bool) {
	if q.proposed == len(q.held) {
		return 0, false
	}
	return q.held[q.proposed].since, true
}

// propose assigns the waiting denials to a new batch, and returns their number.
func (q *denialQueue) propose() int {
	n := len(q.held) - q.proposed
	q.proposed = len(q.held)
	return n
}

// answerScreened sends an answer of core.Screen, or holds it until it has a stamp.
func (f *Frontend) answerScreened(now time.Duration, id uint64, r *dlmv1.Request, a *dlmv1.Answer) {
	isFinalDenial := a.GetReason() == dlmv1.Reason_REASON_DENIED && a.GetIndex() != 0
	mayBeSampled := a.GetSequence() != 0 && !f.conns.live[id].unary
	switch {
	case !isFinalDenial || !mayBeSampled:
		f.conns.answer(id, a)
	case len(f.denials.held) >= f.cfg.MaxPending:
		f.refuse(id, r, dlmv1.Reason_REASON_OVERLOADED, "too many denied requests are pending")
	default:
		f.denials.held = append(f.denials.held, heldDenial{id, f.conns.principal(id), a, now})
	}
}

// sendDenials sends the first n denials, whose batch has just been applied.
func (f *Frontend) sendDenials(n int) {
	q := &f.denials
	for _, d := range q.held[:n] {
		d.answer.Index, d.answer.Stamp = f.core.Index(), f.core.Now()
		f.conns.answer(d.conn, d.answer)
		if f.conns.live[d.conn] == nil { // a client must not escape the audit log by disconnecting
			f.conns.denials = append(f.conns.denials, Denial{d.principal, d.answer.GetDetail()})
		}
	}
	clear(q.held[:n])
	q.held, q.proposed = q.held[n:], q.proposed-n
}

// refuseAll refuses the requests of all denials.
func (q *denialQueue) refuseAll(f *Frontend, reason dlmv1.Reason, detail string) {
	for _, d := range q.held {
		r := &dlmv1.Request{Session: d.answer.GetSession(), Sequence: d.answer.GetSequence()}
		f.refuse(d.conn, r, reason, detail)
	}
	*q = denialQueue{}
}
