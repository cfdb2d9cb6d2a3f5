package engine

import (
	"fmt"
	"slices"
	"time"

	dlmv1 "dlm/api/dlm/v1"
)

// A hold may have several users in its session: callers that were content with the one that is there. It is one hold with one token, and nobody
// takes from the others what they count on.
//
//	Reenter    one user more
//	Unlock     one user less; the last one releases
//	HandOver   refused while there are others
//	Change     to a shared hold: likewise. To an exclusive one: for all of them, under the token that all learn of
//	a loss     ends it for all. If it is confirmed by hand, the last one who unlocks confirms it

// Reenter is Lock for a caller who is content with the hold that the session has of the lock, or that another call of it is about to get: he is one
// more user of it, and the Completion names it in Again. A shared hold is not enough for who wants an exclusive one: he fails with
// ErrAlreadyHeld. If there is none the lock is acquired.
func (e *Engine) Reenter(now, deadline time.Duration, session uint64, a *dlmv1.Acquire) Call {
	return e.lock(now, deadline, session, a, true)
}

// Users is how many users a hold has. 0 = there is no such hold.
func (e *Engine) Users(session, token uint64) int {
	if s := e.sessions[session]; s != nil && s.holds[token] != nil {
		return 1 + int(s.holds[token].others)
	}
	return 0
}

// Changes says whether nothing is known yet of what came of a change of the hold's mode.
func (e *Engine) Changes(session, token uint64) bool {
	s := e.sessions[session]
	return s != nil && s.holds[token] != nil && s.holds[token].changes()
}

// Used says whether somebody has yet to unlock a hold, also one that was lost and is to be confirmed by hand.
func (e *Engine) Used(session, token uint64) bool {
	s := e.sessions[session]
	return s != nil && (s.holds[token] != nil || s.unconfirmed[token])
}

// GivesBack says whether the servers have yet to hear of something that was given back.
func (e *Engine) GivesBack() bool {
	for _, id := range sortedKeys(e.sessions) {
		if s := e.sessions[id]; s.err != nil || len(s.releases) > 0 {
			return true
		}
	}
	return false
}

// Shared says whether a hold is a shared one, or may be: then nothing is known yet of what came of a change.
func (e *Engine) Shared(session, token uint64) bool {
	s := e.sessions[session]
	return s != nil && s.holds[token] != nil && (s.holds[token].lock.shared || s.holds[token].downgrades())
}

// Join is Reenter for who wants nothing else: it takes no part in what the session waits for. It returns the token of the hold, 0 = there is none.
func (e *Engine) Join(session uint64, name string, mode dlmv1.Mode) (token uint64, err error) {
	s := e.sessions[session]
	if s == nil || s.locks[name] == nil {
		return 0, nil
	}
	h, err := s.join(s.locks[name], mode)
	if h == nil {
		return 0, err
	}
	return h.token, nil
}

// join makes somebody one more user of the oldest hold. nil: there is none, or it is not enough.
func (s *session) join(l *lock, mode dlmv1.Mode) (h *hold, err error) {
	for _, o := range l.all() {
		if o.held != nil && (h == nil || o.held.token < h.token) {
			h = o.held
		}
	}
	switch {
	case h == nil:
		return nil, nil
	case mode == dlmv1.Mode_MODE_EXCLUSIVE && (h.lock.shared || h.downgrades()):
		return nil, &Error{Reason: dlmv1.Reason_REASON_ALREADY_HELD, Detail: "the existing hold is shared; upgrade it first"}
	}
	h.others++
	return h, nil
}

// reenter ends a call with a hold that is there. It says false if there is none.
func (s *session) reenter(l *lock, c *call) bool {
	h, err := s.join(l, c.acquire.GetMode())
	switch {
	case err != nil:
		s.e.complete(c, Completion{Session: s.id, Err: err})
	case h != nil:
		s.e.complete(c, Completion{Session: s.id, Again: h.token, LeaseEnd: h.leaseEnd()})
	}
	return h != nil || err != nil
}

// reenterQueued lets those have a new hold who wait here and are content with it.
func (s *session) reenterQueued(l *lock) {
	if l = l.all()[0]; len(l.queue) == 0 {
		return
	}
	for _, c := range slices.Clone(l.queue) {
		if c.reenters && s.reenter(l, c) {
			l.queue = slices.DeleteFunc(l.queue, func(o *call) bool { return o == c })
		}
	}
}

// downgrades says whether the hold is about to be shared.
func (h *hold) downgrades() bool {
	m := h.lock.all()[0].more
	return m != nil && slices.ContainsFunc(m.changing, func(r *request) bool {
		return r.replaces == h && r.op.GetAcquire().GetMode() == dlmv1.Mode_MODE_SHARED
	})
}

// inUse refuses what would end or weaken a hold for its other users. nil: there are none.
func (h *hold) inUse() error {
	if h.others == 0 {
		return nil
	}
	return &Error{Reason: dlmv1.Reason_REASON_ALREADY_HELD, Detail: fmt.Sprintf("other callers in this session still use the hold: %d", h.others)}
}

// leave is an Unlock of somebody who is not the last user. It says false if he is.
func (s *session) leave(name string, token, to uint64, c *call) bool {
	if h := s.holds[token]; h != nil && h.lock.name == name && h.others > 0 {
		if to != 0 {
			s.e.complete(c, Completion{Session: s.id, Err: h.inUse()})
			return true
		}
		h.others--
		s.e.complete(c, Completion{Session: s.id})
		return true
	}
	if s.confirming[token] == 0 {
		return false
	}
	if s.confirming[token]--; s.confirming[token] == 0 {
		delete(s.confirming, token)
	}
	s.e.complete(c, Completion{Session: s.id, Err: lossError(ErrRevoked, "other callers in this session have not unlocked it yet")})
	return true
}

// unwanted ends the use of a hold of which nobody was told.
func (s *session) unwanted(h *hold) {
	if h.others > 0 {
		h.others--
		return
	}
	s.endHold(h, nil)
}
