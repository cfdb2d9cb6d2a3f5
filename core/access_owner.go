package core

import (
	dlmv1 "dlm/api/dlm/v1"
	"dlm/core/internal/permission"
	"dlm/core/internal/reject"
)

// Only its owner may act for a session. The same rules cover requests, attaches and reads of its holds:
//
//   - Once the cluster has a permission or a quota, a session belongs to a client name: the name that
//     it has at that time, or the name that opens it later. The empty name of unauthenticated clients
//     is a name like any other.
//   - A session remembers the credential that its owner used last (session.who). A withdrawn access
//     token can act only for the sessions that remember it. So it cannot touch a session that its
//     replacement has used. The same holds for an expired token (access_credential.go).

// isForeign reports whether the caller may not act for the session. It is false if s is nil.
func (c *Core) isForeign(s *session, caller string) bool {
	if s == nil || s.who == caller {
		return false
	}
	if c.before(ownedSessions) {
		return c.wasForeign(s, caller)
	}
	if c.tokenInvalid(caller) {
		return true
	}
	otherName := !permission.SameClient(s.who, caller)
	if permission.IsWorkload(caller) {
		return otherName
	}
	return otherName && c.permissions != nil && c.permissions.table.IdentityMatters()
}

// recordCredential makes the session remember the caller's credential, unless it is withdrawn.
func (c *Core) recordCredential(s *session) {
	if s.who != c.caller && !c.tokenInvalid(c.caller) {
		c.sessions.setOwner(s, c.caller)
	}
}

// notOwner rejects a caller that may not act for a session.
func (c *Core) notOwner(caller string) reject.Rejection {
	detail := reject.Messagef("the session does not belong to %q", permission.ClientName(caller))
	if why := c.whyTokenInvalid(caller); why != reject.NoMessage && c.has(ownedSessions) {
		detail = reject.Messagef("this access token cannot use the session: %s", why)
	}
	return reject.Rejection{Reason: dlmv1.Reason_REASON_DENIED, Detail: detail}
}

// Denied rejects a request for a session that the caller may not act for, and returns nil for any
// other. Call it before logging a request too, so that such a request cannot interfere with the
// owner's.
func (c *Core) Denied(caller string, r *dlmv1.Request) *dlmv1.Answer {
	s := c.sessions.byID[r.GetSession()]
	if r.GetAttach() != nil || !c.isForeign(s, caller) {
		return nil
	}
	return c.rejectForeign(s, caller, r)
}

// rejectForeign answers a caller that may not act for the session.
func (c *Core) rejectForeign(s *session, caller string, r *dlmv1.Request) *dlmv1.Answer {
	a := rejectUnlogged(r, c.notOwner(caller))
	// For a caller with another client name, the rejection is final. If the owner used a withdrawn
	// access token, the answer has index 0, which means not final: a copy of the request may still take
	// effect under another credential of the owner (G4).
	if !permission.SameClient(s.who, caller) {
		a.Index, a.Stamp = c.index, c.now
	}
	return a
}

// LastCaller returns the credential that a session remembers, or "" if the caller may not act for it.
func (c *Core) LastCaller(session uint64, caller string) string {
	if s := c.sessions.byID[session]; s != nil && !c.isForeign(s, caller) {
		return s.who
	}
	return ""
}
