package frontend

import (
	dlmv1 "dlm/api/dlm/v1"
	"dlm/core"
)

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

// tokenRefusals records the refusals of JWTs that are not accepted for new work. They have
// REASON_OVERLOADED so that clients retry, but an operator must not mistake them for load.
type tokenRefusals struct {
	total  uint64
	recent []Denial // for the next RefusedTokens
}

// note is told of each response that core has given while it screened a credential.
func (t *tokenRefusals) note(by core.Credential, reason dlmv1.Reason, detail string) {
	if by.Key != core.KeyVerified && reason == dlmv1.Reason_REASON_OVERLOADED {
		t.total++
		t.recent = append(t.recent, Denial{by.Caller, detail})
	}
}

// TokenRefusals returns how many of the "overloaded" responses were caused by a JWT.
func (f *Frontend) TokenRefusals() uint64 { return f.conns.tokens.total }

// RefusedTokens returns those responses since the last call.
func (f *Frontend) RefusedTokens() (all []Denial) {
	all, f.conns.tokens.recent = f.conns.tokens.recent, nil
	return all
}

// The HTTP layer renews a session for as long as an acquire waits. The client may meanwhile move the
// session to a new token. These renewals must then neither move it back, nor fail when the acquire's
// token expires.

// acceptedAcquire is an outside request's acquire whose token may use its session.
type acceptedAcquire struct {
	session    uint64
	remembered string // by the session when the acquire arrived
}

// noteAccepted is told of each request that has passed core.Screen.
func (f *Frontend) noteAccepted(id uint64, by core.Credential, r *dlmv1.Request) {
	if by.UnixMillis == 0 || r.GetAcquire() == nil {
		return
	}
	if shared := f.conns.origin(id).Charge; shared != nil {
		shared.acquire = acceptedAcquire{r.GetSession(), f.core.LastCaller(r.GetSession(), by.Caller)}
	}
}

// credentialFor returns the credential under which a request is judged and logged.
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
