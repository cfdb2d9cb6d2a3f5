package core

import (
	"strings"

	dlmv1 "dlm/api/dlm/v1"
	"dlm/core/internal/permission"
	"dlm/core/internal/reject"
	"dlm/internal/acl"
)

// In this file, a token is an access token or a JWT. JWTs expire, and access tokens may. A session
// "remembers" the token that its owner used last (access_owner.go). "New work" is a request that does
// more than use what its session already has (startsWork). Expiry stops only new work: a token keeps
// working for the sessions that remember it. So does a JWT that the leader cannot verify. The table
// shows where each kind of token is accepted; "retry" is a rejection that the client may retry:
//
//	token               sessions that remember it   other sessions of its client   new work
//	valid               yes                         yes                            yes
//	expired             yes                         no                             denied
//	KeyMissing          yes                         while a session remembers it   retry
//	KeyRefused          yes                         no                             retry
//	KeyForeign          yes                         no                             retry
//
// Apply checks expiry against the date of the batch. The issuers' keys are only in the leader's memory,
// so the leader checks signatures before it logs a request (access_credential_screen.go).

// KeyState says whether the leader has verified a JWT's signature.
type KeyState uint8

const (
	KeyVerified KeyState = iota // also for any other credential
	KeyMissing                  // the leader has fetched none of the issuer's keys yet
	KeyRefused                  // none of the fetched keys verifies the signature
	KeyForeign                  // its audience or its issuer's address is no longer accepted
)

// A Credential is what the leader knows about a caller at one moment.
type Credential struct {
	Caller string
	Key    KeyState
	// UnixMillis is the date. If it is 0, every token with an expiry counts as expired.
	UnixMillis uint64
}

// credential returns the credential of the request that is being applied.
func (c *Core) credential() Credential { return Credential{Caller: c.caller, UnixMillis: c.date()} }

// Expiry returns when a caller's token expires, in Unix seconds, or 0 if it never does.
func (c *Core) Expiry(caller string) uint64 {
	id := permission.TokenIDOf(caller)
	switch {
	case strings.HasPrefix(id, permission.JWTIDPrefix):
		return permission.JWTExpiry(id)
	case id == "" || c.permissions == nil || c.before(expiringTokens):
		return 0
	}
	return c.permissions.table.TokenExpiry(id)
}

func (c *Core) expired(by Credential) bool {
	return permission.HasPassed(c.Expiry(by.Caller), by.UnixMillis)
}

// checkExpiry rejects a caller whose token has expired.
func (c *Core) checkExpiry(by Credential) reject.Rejection {
	if !c.expired(by) {
		return reject.Rejection{}
	}
	who, expiry := permission.ClientName(by.Caller), c.Expiry(by.Caller)
	f := reject.Denied("the token of %q expired at %s; the leader's clock shows %s",
		who, acl.FormatDate(expiry), acl.FormatDate(by.UnixMillis/1000))
	if by.UnixMillis == 0 {
		f = reject.Denied("the token of %q may have expired: the leader's clock shows no plausible date", who)
	}
	f.Limit = expiry
	return f
}

// startsWork reports whether a request does more than use what its session has.
func startsWork(r *dlmv1.Request) bool {
	switch op := r.GetOp().(type) {
	case *dlmv1.Request_Acquire:
		isDowngrade := op.Acquire.GetReplaces() != 0 && op.Acquire.GetMode() == dlmv1.Mode_MODE_SHARED
		return !isDowngrade
	case *dlmv1.Request_KeepAlive, *dlmv1.Request_Renew, *dlmv1.Request_Attach,
		*dlmv1.Request_Append, *dlmv1.Request_Delete, *dlmv1.Request_SetValue, *dlmv1.Request_ReportExit,
		*dlmv1.Request_DisableHeld, *dlmv1.Request_Release, *dlmv1.Request_Cancel, *dlmv1.Request_Close:
		return false
	}
	return true
}

// rejectUnremembered rejects a token that works only for the sessions that remember it, unless s is
// one of them. The answer is not final: the client may retry with another token (G4).
func (c *Core) rejectUnremembered(s *session, by Credential, r *dlmv1.Request) *dlmv1.Answer {
	if s.who == by.Caller {
		return nil
	}
	var f reject.Rejection
	switch {
	case c.expired(by):
		f = c.checkExpiry(by)
	case by.Key == KeyRefused, by.Key == KeyForeign, by.Key == KeyMissing && !c.remembers(by.Caller):
		f = reject.Denied("%s", checkVerified(by).Detail)
	default:
		return nil
	}
	f.Detail = reject.Messagef("the session last used another token, and %s", f.Detail)
	return rejectKeyed(r, f)
}

// rejectKeyed returns a rejection that is not final. An Open or an Attach has no sequence, so its
// rejection carries the request's key instead.
func rejectKeyed(r *dlmv1.Request, f reject.Rejection) *dlmv1.Answer {
	a := rejectUnlogged(r, f)
	switch op := r.GetOp().(type) {
	case *dlmv1.Request_Open:
		a.Session, a.Sequence = 0, 0
		a.Key = append(a.Key, op.Open.GetKey()...)
	case *dlmv1.Request_Attach:
		a.Sequence = 0
		a.Key = append(a.Key, op.Attach.GetKey()...)
	}
	return a
}

// rememberedToken counts the sessions that remember one token.
type rememberedToken struct {
	caller   string
	sessions int
}

// Remembered returns the caller (client name and token ID) of the sessions that remember the JWT with
// this ID, or "" if none does.
func (c *Core) Remembered(id string) string { return c.sessions.tokens[id].caller }

func (c *Core) remembers(caller string) bool {
	return c.sessions.tokens[permission.TokenIDOf(caller)].sessions > 0
}

// countCredential adds n to the number of sessions that remember s's token. If s is an operator
// session, it also adds n to the number of its credential's operator sessions.
func (t *sessionTable) countCredential(s *session, n int) {
	t.countOperator(s, n)
	id := permission.TokenIDOf(s.who)
	if id == "" {
		return
	}
	t.tokens[id] = rememberedToken{s.who, t.tokens[id].sessions + n}
	if t.tokens[id].sessions == 0 {
		delete(t.tokens, id)
	}
}
