package engine

import (
	dlmv1 "dlm/api/dlm/v1"
)

// Only the client knows whether the work under a hold was finished, so the request that ends the hold
// says so, in an Ending. The server derives the history and the lock-delay from it.
//
//	how the hold ends here                       Ending
//	Unlock or CloseSession                       none, or what Declare was told
//	the same, within the minimum hold time       keep_nanos
//	its hold limit passes                        KIND_HOLD_LIMIT
//	the session's lease passes                   KIND_LEASE, in the Close
//
// A Close replaces the session's unanswered releases, so it repeats their endings. A cluster with a
// member of release 0.4 or older accepts no Ending; forfeit.go and minhold.go work around that.

// endingsVersion is the first batch version that supports Ending and Acquire.min_hold_nanos.
const endingsVersion = 5

// SendsEndings reports whether the cluster accepts an Ending. It is false before the first connection.
func (e *Engine) SendsEndings() bool { return e.batchVersion >= endingsVersion }

// Declare sets the Ending with which a token will be released, also if its hold has been lost. A
// hold that is given up, or whose work has not started, is not kept for its minimum hold time.
func (e *Engine) Declare(session, token uint64, ending *dlmv1.Ending, started bool) {
	s := e.liveSession(session)
	if s == nil {
		return
	}
	s.endings[token] = ending
	h := s.holds[token]
	if h != nil && h.extras != nil && (ending.IsLoss() || !started) {
		h.extras.keepUntil = 0
	}
}

// takeEnding returns the Ending for the release of a token, which may be nil. to is the session that
// the lock is handed over to, or 0.
func (s *session) takeEnding(token, to uint64) *dlmv1.Ending {
	if len(s.endings) == 0 {
		return nil
	}
	ending := s.endings[token]
	delete(s.endings, token)
	switch {
	case !s.e.SendsEndings():
		return nil
	case ending != nil && to != 0:
		return &dlmv1.Ending{ExitStatus: ending.ExitStatus}
	}
	return ending
}

// lostEnding returns the Ending of a token that is given up. It keeps a declared exit status.
func (s *session) lostEnding(token uint64, kind dlmv1.Ending_Kind) *dlmv1.Ending {
	ending := &dlmv1.Ending{Kind: kind}
	if declared := s.endings[token]; declared != nil {
		ending.ExitStatus = declared.ExitStatus
	}
	return ending
}

// keptEnding returns the Ending of a hold that is finished within its minimum hold time.
func (h *hold) keptEnding() *dlmv1.Ending {
	ending := h.s.lostEnding(h.token, dlmv1.Ending_KIND_FINISHED)
	ending.KeepNanos = uint64(h.extras.minimum)
	return ending
}

// closeMessage describes how the holds of a session end that is about to be closed. With expired, the
// application loses the holds whose work it has not declared as ended.
func (s *session) closeMessage(expired bool) *dlmv1.Close {
	op := &dlmv1.Close{}
	if !s.e.SendsEndings() {
		return op
	}
	endings := s.knownEndings(expired)
	// Unlisted holds are normally grants that no caller has seen, and so no losses.
	if expired && (s.mayHaveUnknownTokens() || len(endings) > dlmv1.MaxCloseHolds) {
		op.Ending = &dlmv1.Ending{Kind: dlmv1.Ending_KIND_LEASE}
	}
	for _, token := range sortedKeys(endings) {
		if ending := endings[token]; !sameEnding(ending, op.Ending) {
			op.Holds = append(op.Holds, &dlmv1.Close_Hold{Token: token, Ending: ending})
		}
	}
	op.Holds = op.Holds[:min(len(op.Holds), dlmv1.MaxCloseHolds)]
	return op
}

// knownEndings returns the ending of each token that the session may still have on the server.
func (s *session) knownEndings(expired bool) map[uint64]*dlmv1.Ending {
	endings := map[uint64]*dlmv1.Ending{}
	for _, token := range sortedKeys(s.endings) {
		endings[token] = s.endings[token]
	}
	for _, token := range sortedKeys(s.holds) {
		h, declared := s.holds[token], s.endings[token] != nil
		switch {
		case expired && !declared:
			endings[token] = s.lostEnding(token, dlmv1.Ending_KIND_LEASE)
		case h.mustKeep():
			endings[token] = h.keptEnding()
		}
	}
	for _, token := range sortedKeys(s.kept) {
		endings[token] = s.kept[token].keptEnding()
	}
	for _, token := range sortedKeys(s.releases) {
		r := s.releases[token]
		endings[token] = r.op.GetRelease().GetEnding()
		if r.forfeitsByRenew() {
			endings[token] = s.lostEnding(token, dlmv1.Ending_KIND_HOLD_LIMIT)
		}
	}
	for _, token := range sortedKeys(s.unconfirmed) { // the server ignores the kind if it is revoked
		endings[token] = s.lostEnding(token, dlmv1.Ending_KIND_HOLD_LIMIT)
	}
	return endings
}

// mayHaveUnknownTokens reports whether the server may know a hold that was in use by another token.
func (s *session) mayHaveUnknownTokens() bool {
	for _, name := range sortedKeys(s.locks) {
		if len(s.locks[name].changes()) > 0 {
			return true
		}
	}
	return s.adopting != nil
}

func sameEnding(a, b *dlmv1.Ending) bool {
	return a.GetKind() == b.GetKind() && a.GetKeepNanos() == 0 && !a.HasExitStatus()
}
