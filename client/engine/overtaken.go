package engine

import (
	"slices"

	dlmv1 "dlm/api/dlm/v1"
)

// A session's requests may reach the log in any order. A shared acquire can therefore be refused because
// of the session's own later request: an upgrade, or a second shared acquire. Its caller has done
// nothing wrong, so the engine returns the call to the lock's local queue, and sends it again from
// there.

// markOvertakable marks the unanswered acquires of a lock, before another request for it begins. Of those
// in the index, all but the newest were marked when their successors began.
func (l *lock) markOvertakable() {
	l.primary.markOvertakable()
	if l.hasExtraAcquisitions() {
		l.extras.index.newest.markOvertakable()
	}
}

// markOvertakable does nothing if acq is nil.
func (acq *acquisition) markOvertakable() {
	if acq != nil && acq.acquiring != nil {
		acq.acquiring.overtakable = true
	}
}

// overtaken reports whether a later request of the session has caused this refusal of an acquire.
func (r *request) overtaken(a *dlmv1.Answer) bool {
	switch a.GetReason() {
	case dlmv1.Reason_REASON_ALREADY_HELD, dlmv1.Reason_REASON_ALREADY_WAITING:
		return r.overtakable
	}
	return false
}

// tryWouldWait reports whether an acquire is a try that cannot be sent again at once.
func (s *session) tryWouldWait(r *request) bool {
	a := r.call.acquire
	blocked := func(acq *acquisition) bool { return !s.canAcquire(acq.lock, a) }
	return isTry(a) && slices.ContainsFunc(r.allAcquisitions(), blocked)
}
