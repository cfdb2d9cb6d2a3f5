package core

import (
	"cmp"
	"slices"

	dlmv1 "dlm/api/dlm/v1"
)

// unblocked is a revoked hold that blocks its lock no longer, and that its client has not confirmed: it may believe in it still.
// It is named to the client until that has confirmed.
//
// It counts among the locks that the session may hold, and so its list is bounded (G10).
type unblocked struct {
	lock  string
	token uint64
	why   string
	until uint64 // stamp: the lease as of the revoke, or the end of the hold limit if that came earlier
}

func (u *unblocked) loss() *dlmv1.Loss {
	return &dlmv1.Loss{Lock: u.lock, Token: u.token, Reason: dlmv1.Reason_REASON_LOCK_REVOKED, Why: u.why}
}

// forgetUnblocked drops, in entries of version 1, those whose old lease has ended. It comes before every use of the list.
func (c *Core) forgetUnblocked(s *session) {
	if c.version < Version2 && len(s.unblocked) > 0 {
		s.setUnblocked(slices.DeleteFunc(s.unblocked, func(u unblocked) bool { return u.until <= c.now }))
	}
}

// unblock notes that a revoked hold is about to lose its block, with nobody having confirmed.
func (c *Core) unblock(h *hold) {
	s := h.session
	c.preserveSession(s)
	c.forgetUnblocked(s)
	at, found := s.findUnblocked(h.token)
	if found || !h.revoked {
		panic(broken("hold %d, revoked %v, is unblocked, and was before: %v", h.token, h.revoked, found))
	}
	s.setUnblocked(slices.Insert(s.unblocked, at, unblocked{lock: h.lock.name, token: h.token, why: h.revokeReason(), until: h.deadline()}))
}

func (s *session) findUnblocked(token uint64) (int, bool) {
	return slices.BinarySearchFunc(s.unblocked, token, func(u unblocked, token uint64) int { return cmp.Compare(u.token, token) })
}

// revokedAtOnce is the hold under (lock, token) if its lock has moved on and the client has not confirmed; or nil.
func (s *session) revokedAtOnce(lock string, token uint64) *unblocked {
	if at, ok := s.findUnblocked(token); ok && s.unblocked[at].lock == lock {
		return &s.unblocked[at]
	}
	return nil
}

// confirm takes the client's word that it believes in the hold no longer.
func (s *session) confirm(lock string, token uint64) {
	if s.revokedAtOnce(lock, token) != nil {
		s.setUnblocked(slices.DeleteFunc(s.unblocked, func(u unblocked) bool { return u.token == token }))
	}
}

// unsure says whether a hold of the session was revoked and its client has not confirmed.
func (s *session) unsure() bool { return s.blocking+len(s.unblocked) > 0 }

// reportedLease is the session's deadline as an answer says it that does not name what was revoked. A client may count its lease from
// any answer, and a revoked hold blocks its lock only until the lease as of the revoke has ended (G2): so until the client has
// confirmed, no such answer goes beyond that lease.
func (c *Core) reportedLease(s *session) uint64 {
	if c.version >= Version2 && s.frozenLease != 0 {
		return s.frozenLease
	}
	return s.deadline()
}

// freezeLease comes before every renewal: the first one after a revoke finds the lease as it was then.
func (c *Core) freezeLease(s *session) {
	if c.version >= Version2 && s.frozenLease == 0 && s.unsure() {
		s.frozenLease = s.deadline()
	}
}

// thaw comes after every confirmation.
func (s *session) thaw() {
	if !s.unsure() {
		s.frozenLease = 0
	}
}

// unconfirmedLosses lists the session's revoked holds that its client has not confirmed, by token: those that still block
// their locks, and those whose locks have moved on.
func (s *session) unconfirmedLosses() []*dlmv1.Loss {
	n := s.blocking + len(s.unblocked)
	if n == 0 {
		return nil
	}
	losses := make([]*dlmv1.Loss, 0, n)
	for h := s.holds.first; len(losses) < s.blocking; h = h.inSession.next {
		if h.revoked {
			losses = append(losses, h.loss(dlmv1.Reason_REASON_LOCK_REVOKED))
		}
	}
	for i := range s.unblocked {
		losses = append(losses, s.unblocked[i].loss())
	}
	slices.SortFunc(losses, func(a, b *dlmv1.Loss) int { return cmp.Compare(a.Token, b.Token) })
	return losses
}

func checkUnblocked(c *Core, s *session) error {
	token, h := uint64(0), s.holds.first // both lists are in order of token
	for _, u := range s.unblocked {
		if u.token <= token || u.token > c.lastToken || u.until == 0 || u.until > s.deadline() {
			return broken("session %d: the unblocked hold %d comes after %d, until %d; the session ends at %d",
				s.id, u.token, token, u.until, s.deadline())
		}
		for h != nil && h.token < u.token {
			h = h.inSession.next
		}
		if h != nil && h.token == u.token {
			return broken("session %d: hold %d is unblocked and blocks", s.id, u.token)
		}
		token = u.token
	}
	return nil
}
