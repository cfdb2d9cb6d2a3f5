package engine

import (
	"errors"
	"time"
)

// Guard postpones the acknowledgement of a revocation of one hold, or of its session, until the
// returned function is called. The application still learns of the loss at once, but the next holder
// waits, at most until the lease as of the revocation expires. An Unlock by the hold's last user also
// acknowledges it.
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
		switch {
		case s.byHand: // the application acknowledges with Unlock
		case s.err == nil && h.guards == 0 && s.unconfirmed[h.token]:
			delete(s.unconfirmed, h.token)
			delete(s.confirming, h.token)
			s.giveBack(h.lock, h.token)
		case s.guards == 0 && errors.Is(s.err, ErrRevoked) && e.sessions[s.id] == s:
			s.sendClose(nil)
		}
	}
}
