package core

import (
	"crypto/sha256"
	"crypto/subtle"
	"encoding/hex"
	"fmt"
	"strings"
)

// Clients without a certificate say who they are by an access token, a secret that only they know (not to be confused with the fencing
// tokens of locks). The rights have its hash:
//
//	ci  token  HASH                            SHA-256, in hexadecimal digits
//	ci  token  HASH  withdrawn  "laptop lost"  whoever has it is still ci, and may only give back what it holds
//
// A server knows a token by its hash (AccessTokens.Caller). The log decides whether it still counts: the caller of a request (Batch.callers)
// is the client's name, and after a zero byte the beginning of the hash. A certificate's name stands alone.

// accessToken is a line of the rights.
type accessToken struct {
	who       string
	id        string // the first tokenID digits of the hash
	hash      [sha256.Size]byte
	withdrawn bool
	why       string
}

// tokenID is how many digits of a token's hash name it.
const tokenID = 16

const callerSplit = "\x00"

// nameOf is the name of a caller, however it is proved.
func clientName(caller string) string {
	name, _, _ := strings.Cut(caller, callerSplit)
	return name
}

// SplitCaller returns a caller's name, and the first digits of its token's hash if it has shown one.
func SplitCaller(caller string) (name, hash string) {
	name, hash, _ = strings.Cut(caller, callerSplit)
	return name, hash
}

// TokenHash is what the rights have of an access token.
func TokenHash(token string) string {
	hash := sha256.Sum256([]byte(token))
	return hex.EncodeToString(hash[:])
}

func (t *permissionTable) addToken(f []string) (bad string) {
	const form = "the syntax is 'NAME token HASH [withdrawn [REASON]]', and 'dlm rights token NAME' writes such a line"
	if f[0] == "*" || strings.HasPrefix(f[0], "@") {
		return fmt.Sprintf("a token must belong to a single client, not to %s: %s", f[0], form)
	}
	if len(f) < 3 || len(f) > 5 || len(f) > 3 && f[3] != "withdrawn" {
		return "invalid token line: " + form
	}
	a := &accessToken{who: f[0], withdrawn: len(f) > 3}
	if n, err := hex.Decode(a.hash[:], []byte(f[2][:min(len(f[2]), 2*len(a.hash))])); err != nil || n != len(a.hash) || len(f[2]) != 2*n {
		return fmt.Sprintf("invalid token hash %q: expected %d hexadecimal digits; %s", f[2], 2*len(a.hash), form)
	}
	if len(f) > 4 {
		a.why = f[4]
	}
	id := hex.EncodeToString(a.hash[:])[:tokenID]
	if t.tokens.byID[id] != nil {
		return "the token " + id + " is listed twice"
	}
	a.id, t.tokens.byID[id], t.tokens.order = id, a, append(t.tokens.order, a)
	return ""
}

// lapsed says why the token does not count by which a caller is known; "" = it does, or it was none.
func (t *permissionTable) whyTokenInvalid(caller string) string {
	who, id, byToken := strings.Cut(caller, callerSplit)
	if !byToken {
		return ""
	}
	a := t.tokens.byID[id]
	switch {
	case a == nil || a.who != who:
		return fmt.Sprintf("the token of %q is not among the rights any more", who)
	case a.withdrawn && a.why != "":
		return fmt.Sprintf("the token of %q was withdrawn: %s", who, a.why)
	case a.withdrawn:
		return fmt.Sprintf("the token of %q was withdrawn", who)
	}
	return ""
}

// lapsed says why the caller's token does not count now.
func (c *Core) whyTokenInvalid(caller string) string {
	if c.permissions == nil {
		return new(permissionTable).whyTokenInvalid(caller)
	}
	return c.permissions.table.whyTokenInvalid(caller)
}

// AccessTokens are those of one version of the rights. Any goroutine may use them.
type AccessTokens struct {
	byID  map[string]*accessToken
	order []*accessToken // as in the text
}

// AccessTokens are those that the rights have now: the same pointer until the rights change. nil: there are no rights.
func (c *Core) AccessTokens() *AccessTokens {
	if c.permissions == nil {
		return nil
	}
	return &c.permissions.table.tokens
}

// Caller is whose token it is, as Batch.callers has it; "" = nobody's. One that was withdrawn is still somebody's: the log refuses what it asks.
func (t *AccessTokens) Caller(token string) string {
	if t == nil {
		return ""
	}
	hash := sha256.Sum256([]byte(token))
	id := hex.EncodeToString(hash[:])[:tokenID]
	a := t.byID[id]
	if a == nil || subtle.ConstantTimeCompare(a.hash[:], hash[:]) != 1 {
		return ""
	}
	return a.who + callerSplit + id
}

// Active reports whether the token is somebody's, and has not been withdrawn.
func (t *AccessTokens) Active(token string) bool {
	_, id, known := strings.Cut(t.Caller(token), callerSplit)
	return known && !t.byID[id].withdrawn
}

// valid reports whether the token authenticates the same client here, and is not withdrawn.
func (t *AccessTokens) valid(a *accessToken) bool {
	b := t.byID[a.id]
	return b != nil && b.who == a.who && !b.withdrawn
}

// tokenEvents reports each token that a change of the rights has made valid or invalid.
func (c *Core) tokenEvents(by *session, before, after *AccessTokens) {
	if before == nil {
		before = &AccessTokens{}
	}
	for _, a := range before.order {
		if !a.withdrawn && !after.valid(a) {
			e := Event{Kind: EventTokenRevoked, By: by.id, Who: a.who, Hash: a.id}
			if b := after.byID[a.id]; b != nil {
				e.Why = b.why
			}
			c.event(e)
		}
	}
	for _, a := range after.order {
		if !a.withdrawn && !before.valid(a) {
			c.event(Event{Kind: EventTokenAdded, By: by.id, Who: a.who, Hash: a.id})
		}
	}
}
