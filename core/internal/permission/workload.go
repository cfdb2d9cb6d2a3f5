package permission

import (
	"strconv"
	"strings"
)

// A workload authenticates with the JWT of an OpenID Connect issuer. The server verifies the token,
// and logs only its hash and its expiry in Unix seconds:
//
//	@oidc:ISSUER:SUBJECT  \0  jwt:HASH@EXPIRY
//	name                      token ID
//
// The ID, not the name, makes a caller a workload, so no certificate can pass for one. A public issuer
// signs JWTs for anyone who has an account there. So rules for * do not cover a workload: it has only
// the permissions that name its issuer.

const JWTIDPrefix = "jwt:"

func IsWorkload(caller string) bool { return strings.HasPrefix(TokenIDOf(caller), JWTIDPrefix) }

// SameClient reports whether two callers differ at most in their credentials.
func SameClient(a, b string) bool {
	return ClientName(a) == ClientName(b) && IsWorkload(a) == IsWorkload(b)
}

// JWTExpiry returns the expiry in a JWT's token ID, in Unix seconds.
func JWTExpiry(id string) uint64 {
	_, digits, _ := strings.Cut(id, "@")
	seconds, _ := strconv.ParseUint(digits, 10, 64)
	return max(seconds, 1) // 0 would mean never
}

// workloadTable has the workloads and the prefixes that the permissions name.
type workloadTable struct {
	exact    map[string]*principal
	prefixes map[string]*principal // without the *, so each ends in : or /
}

// find returns the principal that names a workload most exactly, or nil.
func (t *workloadTable) find(name string) *principal {
	if p := t.exact[name]; p != nil {
		return p
	}
	return t.longestPrefix(name)
}

func (t *workloadTable) longestPrefix(name string) *principal {
	for end := strings.LastIndexAny(name, ":/"); end >= 0; end = strings.LastIndexAny(name[:end], ":/") {
		if p := t.prefixes[name[:end+1]]; p != nil {
			return p
		}
	}
	return nil
}

// wider returns the longest other prefix that covers a name or a prefix in the permissions, or nil.
func (t *workloadTable) wider(pattern string) *principal {
	if prefix, isPrefix := strings.CutSuffix(pattern, "*"); isPrefix {
		return t.longestPrefix(prefix[:len(prefix)-1])
	}
	return t.longestPrefix(pattern)
}
