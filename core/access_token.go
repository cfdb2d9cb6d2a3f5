package core

import (
	"crypto/sha256"
	"encoding/hex"
	"strings"

	"dlm/core/internal/permission"
	"dlm/core/internal/reject"
)

// In this file, a token is an access token: a secret with which a client authenticates.

// AccessTokens are the tokens of one version of the permissions. They are safe for concurrent use.
type AccessTokens = permission.AccessTokens

// An ExpiringToken is an access token that has an expiry date and is not withdrawn.
type ExpiringToken = permission.ExpiringToken

// SplitCaller returns a caller's name, and the first digits of its token's hash if it used a token.
func SplitCaller(caller string) (name, hash string) {
	name, id, _ := strings.Cut(caller, permission.CallerSeparator)
	return name, id[:min(len(id), permission.TokenIDDigits)]
}

// TokenHash returns an access token's hash as the permissions list it.
func TokenHash(token string) string {
	hash := sha256.Sum256([]byte(token))
	return hex.EncodeToString(hash[:])
}

// tokenInvalid reports whether the caller uses an access token that was withdrawn or removed.
func (c *Core) tokenInvalid(caller string) bool { return c.whyTokenInvalid(caller) != reject.NoMessage }

// whyTokenInvalid says why the caller's access token is no longer valid. It returns reject.NoMessage if
// the token is valid, or if the caller used none.
func (c *Core) whyTokenInvalid(caller string) reject.Message {
	return whyInvalid(c.currentPermissions(), caller)
}

func whyInvalid(t *permission.Table, caller string) reject.Message {
	who, id, byToken := strings.Cut(caller, permission.CallerSeparator)
	if !byToken || strings.HasPrefix(id, permission.JWTIDPrefix) {
		return reject.NoMessage
	}
	a := t.TokenByID(id)
	switch {
	case a == nil || a.Who != who:
		return reject.Messagef("the token of %q is no longer listed in the permissions", who)
	case a.Withdrawn && a.Why != "":
		return reject.Messagef("the token of %q was withdrawn: %s", who, a.Why)
	case a.Withdrawn:
		return reject.Messagef("the token of %q was withdrawn", who)
	}
	return reject.NoMessage
}

// AccessTokens returns the current tokens, or nil if no permissions were ever set. The pointer stays
// the same until the permissions change.
func (c *Core) AccessTokens() *AccessTokens {
	if c.permissions == nil {
		return nil
	}
	return &c.permissions.table.Tokens
}

// tokenEvents reports each token that a change of the permissions has made valid or invalid.
func (c *Core) tokenEvents(by *session, before, after *permission.Table) {
	for _, a := range before.TokenLines() {
		if !a.Withdrawn && !after.Accepts(a) {
			e := Event{Kind: EventTokenRevoked, By: by.id, Who: a.Who, Hash: a.ID}
			if b := after.TokenByID(a.ID); b != nil {
				e.Why = b.Why
			}
			c.event(e)
		}
	}
	for _, a := range after.TokenLines() {
		if !a.Withdrawn && !before.Accepts(a) {
			c.event(Event{Kind: EventTokenAdded, By: by.id, Who: a.Who, Hash: a.ID})
		}
	}
}
