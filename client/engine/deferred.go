package engine

import (
	"slices"

	dlmv1 "dlm/api/dlm/v1"
)

// deferred is something that waits for the outcome of a hold's mode change. It is either a further
// Change call, or a "stale token" answer that may only mean that the hold has a new token.
type deferred struct {
	hold *hold

	change *call // the Change call; nil for an answer

	request *request
	answer  *dlmv1.Answer
}

// caller returns the call that waits, or nil if it was abandoned.
func (d deferred) caller() *call {
	if d.change != nil {
		return d.change
	}
	return d.request.call
}

func (h *hold) deferChange(c *call) { h.acquisition.lock.addDeferred(deferred{hold: h, change: c}) }

func (h *hold) deferAnswer(r *request, a *dlmv1.Answer) {
	h.acquisition.lock.addDeferred(deferred{hold: h, request: r, answer: a})
}

func (l *lock) addDeferred(d deferred) {
	extras := l.needExtras()
	extras.deferred = append(extras.deferred, d)
}

func (l *lock) deferred() []deferred {
	if l.extras == nil {
		return nil
	}
	return l.extras.deferred
}

// removeDeferred forgets a Change call that has ended while it was deferred.
func (s *session) removeDeferred(c *call) {
	l := s.locks[c.acquire.GetLock()]
	if l != nil && l.extras != nil {
		l.extras.deferred = slices.DeleteFunc(l.extras.deferred, func(d deferred) bool { return d.change == c })
	}
}

// resumeDeferred handles whatever no longer has a change to wait for. The answers go first, because
// the next change of a hold would defer them again.
func (s *session) resumeDeferred(l *lock) {
	all := l.extras.deferred
	l.extras.deferred = nil
	for _, d := range all {
		if d.change == nil {
			s.resume(d)
		}
	}
	for _, d := range all {
		if d.change != nil {
			s.resume(d)
		}
	}
}

func (s *session) resume(d deferred) {
	switch {
	case d.hold.changing():
		d.hold.acquisition.lock.addDeferred(d)
	case d.change == nil:
		s.dispatch(s.e.now, d.request, d.answer)
	case d.hold.live():
		s.sendChange(d.hold, d.change)
	default:
		s.e.complete(d.change, Completion{Session: s.id, Err: errEndedDuringChange})
	}
}

// overtakenByChange returns the hold whose mode change may have made a caller's release fail, by
// replacing the token first. It returns nil if the answer is final.
func overtakenByChange(release *request, a *dlmv1.Answer) *hold {
	if a.GetReason() != dlmv1.Reason_REASON_STALE_TOKEN {
		return nil
	}
	if release.call == nil || release.acquisition == nil {
		return nil
	}
	for _, r := range release.acquisition.lock.changes() {
		if r.replaces.token == release.token {
			return r.replaces
		}
	}
	return nil
}

// takeUnlockCall detaches the Unlock call from the release of a hold's old token, which the server
// no longer knows. It returns the call, or nil, and the recipient of a hand-over. If several calls
// have unlocked the hold, all but the first fail.
func (s *session) takeUnlockCall(h *hold) (c *call, to uint64) {
	if r := s.releases[h.token]; r != nil {
		c, to = r.call, r.op.GetRelease().GetTo()
		r.call = nil
	}
	for _, d := range h.acquisition.lock.deferred() {
		if d.hold != h || !d.isUnlock() {
			continue
		}
		r := d.request
		if c == nil {
			c, to = r.call, r.op.GetRelease().GetTo()
		} else {
			s.e.complete(r.call, Completion{Session: s.id, Err: errEndedDuringChange})
		}
		r.call = nil
	}
	return c, to
}

// isUnlock reports whether an Unlock call waits for this answer.
func (d deferred) isUnlock() bool {
	return d.request != nil && d.request.kind == kindRelease && d.request.call != nil
}
