package engine

import "time"

// Guard keeps the engine from giving up one hold until the returned function is called. It postpones
// the Release or the forfeit after a loss, and the session's Close, whatever ended the session. The
// application still learns of the loss at once, but the next holder waits, at most until the server
// ends the hold by itself. An Unlock by the hold's last user is not postponed.
//
// Guard returns nil if the hold is already gone. Otherwise the caller must call end exactly once,
// followed by a Flush.
func (e *Engine) Guard(session, token uint64) (end func(now time.Duration)) {
	s := e.sessions[session]
	if s == nil || s.holds[token] == nil {
		return nil
	}
	h := s.holds[token]
	h.guards++
	s.guards++
	return func(now time.Duration) {
		e.advance(now)
		h.guards--
		s.guards--
		if h.otherToken != 0 && h.guards == 0 && s.err == nil {
			delete(s.unconfirmed, h.otherToken)
			s.disposeChanged(h, h.otherToken)
		}
		switch {
		case s.postponed != nil && s.guards == 0:
			r := s.postponed
			s.postponed = nil
			s.admit(r)
		case s.byHand: // the application acknowledges with Unlock
		case s.err == nil && h.guards == 0 && s.unconfirmed[h.token]:
			delete(s.unconfirmed, h.token)
			delete(s.confirming, h.token)
			s.resumeForfeit(h.token)
			s.giveBack(h.lock, h.token)
		}
	}
}

// postponeDisposal reports whether another token of a lost hold has to wait for the hold's guards.
// The server may keep the lock under that token, because a change of mode was in flight.
func (s *session) postponeDisposal(h *hold, token uint64) bool {
	inUse := h.guards > 0 && s.unconfirmed[h.token]
	if inUse && token != h.token {
		h.otherToken, s.unconfirmed[token] = token, true
	}
	return h.otherToken == token
}
