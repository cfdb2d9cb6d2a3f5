package engine

import (
	"errors"
	"slices"

	dlmv1 "dlm/api/dlm/v1"
)

// A cluster that restarts from older copies of its disks keeps its ID and its older sessions, but
// forgets the later requests. Renewing such a session would keep the client working under holds that
// the cluster has forgotten, and keep holds alive whose releases it has forgotten. The engine finds
// out on its next connection, in one of two ways:
//
//   - Cluster time has gone back: a request is logged with a lower stamp than an entry that the
//     engine had seen before it sent the request.
//   - Cluster time has caught up meanwhile, but the answer to a reattach lacks something that the
//     session had been told.
//
// The engine sends no Close then. The sessions expire, which gives the application a TTL to stop.

var errRolledBack = lossError(errors.New("the cluster has restarted from older data"), "")

// predates reports whether an answer was logged before its request was first sent. A denial shows
// nothing: it may have the last stamp of a leader that has been replaced.
func predates(a *dlmv1.Answer, r *request) bool {
	return isLogged(a) && a.GetReason() != dlmv1.Reason_REASON_DENIED && a.GetStamp() < r.notBefore
}

// progress is what the cluster has told a session so far, and must therefore still know.
type progress struct {
	sequence uint64 // the highest sequence number of a request that has succeeded
	token    uint64 // the highest that was granted
	deadline uint64 // of the lease; set only in session.atReattach
	index    uint64 // the highest log index of a request that has succeeded
}

// isForgottenIn reports whether the answer to a reattach contradicts what the session was told before
// that reattach. The losses in the answer must have been applied.
func (s *session) isForgottenIn(a *dlmv1.Answer) bool {
	known := s.atReattach
	if next := a.GetNextSequence(); next != 0 && next <= known.sequence {
		return true
	}
	if a.GetMoreHolds() || a.GetMoreLosses() {
		return false
	}
	listed := make(map[uint64]bool, len(a.GetHolds()))
	for _, h := range a.GetHolds() {
		listed[h.GetToken()] = true
	}
	return slices.ContainsFunc(sortedKeys(s.holds), func(token uint64) bool {
		return token <= known.token && !listed[token] && !s.holds[token].mayHaveEnded(a.GetStamp())
	})
}

// mayHaveEnded reports whether a mode change or a hold limit may have ended a hold by a cluster time.
func (h *hold) mayHaveEnded(stamp uint64) bool {
	limitPassed := h.deadline != 0 && h.deadline <= stamp
	return limitPassed || h.changing() || len(h.pendingLimits) > 0
}
