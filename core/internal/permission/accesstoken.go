package permission

import (
	"crypto/sha256"
	"crypto/subtle"
	"slices"
	"strings"
)

// A client without a certificate authenticates with an access token. That is a secret, and has nothing
// to do with fencing tokens. The permissions list its SHA-256 hash, in hexadecimal:
//
//	ci  token  HASH
//	ci  token  HASH  # @expires=2030-01-31       expires then; see core/access_credential.go
//	ci  token  HASH  withdrawn  "laptop lost"    still identifies ci, but has no permissions

// AccessToken is a token line of the permissions.
type AccessToken struct {
	Who       string
	ID        string
	hash      [sha256.Size]byte
	expires   uint64 // in Unix seconds; 0 means never
	Withdrawn bool
	Why       string // the reason for withdrawing it
}

// AccessTokens are the tokens of one version of the permissions. They are safe for concurrent use.
// Package core exports this type, so the functions that only core may call are methods of Table
// instead.
type AccessTokens struct {
	byID  map[string]*AccessToken
	order []*AccessToken // in the order of their lines
}

// Caller returns the caller that a token authenticates, or "" if the token is unknown. A withdrawn
// token still authenticates its client, which may need to release locks.
func (t *AccessTokens) Caller(token string) string {
	if t == nil {
		return ""
	}
	hash := sha256.Sum256([]byte(token))
	id := tokenID(hash)
	a := t.byID[id]
	if a == nil || subtle.ConstantTimeCompare(a.hash[:], hash[:]) != 1 {
		return ""
	}
	return a.Who + CallerSeparator + id
}

// Active reports whether a token is listed and has not been withdrawn.
func (t *AccessTokens) Active(token string) bool {
	_, id, known := strings.Cut(t.Caller(token), CallerSeparator)
	return known && !t.byID[id].Withdrawn
}

// expiry returns when a token expires, or 0 if it never does or is not listed.
func (t *AccessTokens) expiry(id string) uint64 {
	if a := t.byID[id]; a != nil {
		return a.expires
	}
	return 0
}

// Expired reports whether a listed token has expired at a date.
func (t *AccessTokens) Expired(token string, unixMillis uint64) bool {
	return t != nil && HasPassed(t.expiry(TokenIDOf(t.Caller(token))), unixMillis)
}

// An ExpiringToken is an access token that has an expiry date and is not withdrawn.
type ExpiringToken struct {
	Who, ID string
	Expires uint64 // in Unix seconds
}

// Expiring lists the tokens that have an expiry date and are not withdrawn, in the order of their
// lines.
func (t *AccessTokens) Expiring() (all []ExpiringToken) {
	if t == nil {
		return nil
	}
	for _, a := range t.order {
		if a.expires != 0 && !a.Withdrawn {
			all = append(all, ExpiringToken{a.Who, a.ID, a.expires})
		}
	}
	return all
}

// TokenByID returns a listed token, or nil. A nil table has no tokens.
func (t *Table) TokenByID(id string) *AccessToken {
	if t == nil {
		return nil
	}
	return t.Tokens.byID[id]
}

// TokenLines returns all listed tokens, in the order of their lines.
func (t *Table) TokenLines() []*AccessToken {
	if t == nil {
		return nil
	}
	return t.Tokens.order
}

// TokenExpiry returns when a token expires, or 0 if it never does or is not listed.
func (t *Table) TokenExpiry(id string) uint64 { return t.Tokens.expiry(id) }

// Accepts reports whether a token from another version of the permissions is active in this one, and
// belongs to the same client.
func (t *Table) Accepts(a *AccessToken) bool {
	b := t.TokenByID(a.ID)
	return b != nil && b.Who == a.Who && !b.Withdrawn
}

// HasOperatorToken reports whether a token that is not withdrawn and does not expire may operate.
func (t *Table) HasOperatorToken() bool {
	return slices.ContainsFunc(t.Tokens.order, func(a *AccessToken) bool {
		return !a.Withdrawn && a.expires == 0 && t.AllowingLine(a.Who, Need{Verb: Operate}) > 0
	})
}

// HasUsableToken reports whether a token that is neither withdrawn nor expired has any permission.
func (t *Table) HasUsableToken(unixMillis uint64) bool {
	return slices.ContainsFunc(t.Tokens.order, func(a *AccessToken) bool {
		valid := !a.Withdrawn && !HasPassed(a.expires, unixMillis)
		return valid && t.AllowingLine(a.Who, Need{Verb: Any}) > 0
	})
}
