package engine

import (
	"slices"

	dlmv1 "dlm/api/dlm/v1"
)

// A session's requests may reach the log in any order. A shared acquire can therefore be refused
// because of the session's own later request: an upgrade, or a second shared acquire. Its caller has
// done nothing wrong, so the engine asks again when it is that caller's turn.

// cross marks the unanswered acquires of a lock, before another request for that lock begins.
func (l *lock) cross() {
	if l.alone() && l.asking == nil {
		return
	}
	for _, o := range l.all() {
		if o.asking != nil {
			o.asking.crossed = true
		}
	}
}

// overtaken reports whether a later request of the session has caused this refusal of an acquire.
func (r *request) overtaken(a *dlmv1.Answer) bool {
	return r.crossed && r.call != nil &&
		(a.GetReason() == dlmv1.Reason_REASON_ALREADY_HELD || a.GetReason() == dlmv1.Reason_REASON_ALREADY_WAITING)
}

// tryWouldWait reports whether an acquire is a try that cannot be sent again at once.
func (s *session) tryWouldWait(r *request) bool {
	a := r.call.acquire
	return isTry(a) && slices.ContainsFunc(r.about(), func(l *lock) bool { return !s.canAsk(l.all()[0], a) })
}
