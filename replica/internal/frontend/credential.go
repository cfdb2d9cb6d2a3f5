package frontend

import (
	dlmv1 "dlm/api/dlm/v1"
	"dlm/core"
)

// In this file, a token is a client's JWT, not a fencing token.

// SetKey sets whether a connection's JWT is verified. That can change while the connection is open.
func (f *Frontend) SetKey(id uint64, key core.KeyState) {
	if c := f.conns.live[id]; c != nil {
		c.key = key
	}
}

// credential returns an open connection's credential. It reads the clock only for one that expires.
func (f *Frontend) credential(id uint64) core.Credential {
	c := f.conns.live[id]
	by := core.Credential{Caller: c.principal, Key: c.key}
	if f.core.Expiry(c.principal) != 0 {
		by.UnixMillis = f.host.Date()
	}
	return by
}

// tokenRefusals records the requests that were refused because the server does not accept their JWT at
// present, for example because it lacks the issuer's key. The refusals have REASON_OVERLOADED so that
// clients retry, but an operator must not mistake them for load.
type tokenRefusals struct {
	total  uint64
	recent []Denial // for the next RefusedTokens
}

// note takes a response from the lock table's check of a credential, and records it if it is such a
// refusal.
func (t *tokenRefusals) note(by core.Credential, reason dlmv1.Reason, detail string) {
	if by.Key != core.KeyVerified && reason == dlmv1.Reason_REASON_OVERLOADED {
		t.total++
		t.recent = append(t.recent, Denial{by.Caller, detail})
	}
}

// TokenRefusals returns how many of the "overloaded" responses were caused by a JWT.
func (f *Frontend) TokenRefusals() uint64 { return f.conns.tokens.total }

// RefusedTokens returns the refusals of JWTs since the last call.
func (f *Frontend) RefusedTokens() (all []Denial) {
	all, f.conns.tokens.recent = f.conns.tokens.recent, nil
	return all
}

// The HTTP layer renews a session for as long as an acquire waits. The client may meanwhile move the
// session to a new token. These renewals must then neither move it back, nor fail when the acquire's
// token expires.

// acceptedAcquire describes an acquire that the HTTP layer has sent for a client, and whose token was
// accepted for the session.
type acceptedAcquire struct {
	session    uint64
	remembered string // the credential that the session had on record when the acquire arrived
}

// noteAccepted is called for each request whose credential the lock table has accepted. For an acquire
// of the HTTP layer with an expiring token, it records the credential that the session last used, for
// credentialFor.
func (f *Frontend) noteAccepted(id uint64, by core.Credential, r *dlmv1.Request) {
	if by.UnixMillis == 0 || r.GetAcquire() == nil {
		return
	}
	if shared := f.conns.origin(id).Charge; shared != nil {
		shared.acquire = acceptedAcquire{r.GetSession(), f.core.LastCaller(r.GetSession(), by.Caller)}
	}
}

// credentialFor returns the credential under which a request is checked and logged. That is the
// connection's, except for the HTTP layer's renewals and releases on behalf of a waiting acquire: if
// the session has moved to another token since the acquire arrived, they use that token.
func (f *Frontend) credentialFor(id uint64, r *dlmv1.Request) core.Credential {
	by := f.credential(id)
	if by.UnixMillis == 0 || !renewsOrReleases(r) {
		return by
	}
	shared := f.conns.origin(id).Charge
	if shared == nil || shared.acquire.session != r.GetSession() {
		return by
	}
	if last := f.core.LastCaller(r.GetSession(), by.Caller); last != "" && last != shared.acquire.remembered {
		by.Caller = last
	}
	return by
}
