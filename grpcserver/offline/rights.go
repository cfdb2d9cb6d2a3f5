package offline

import (
	"dlm/core"
	"dlm/internal/acl"
)

// CheckRights returns why a server would refuse a text of permissions as invalid, or nil.
func CheckRights(text string) error { return core.CheckRights(text) }

// CheckLockout returns why a server would refuse to replace the current permissions with next, or nil.
// who names the client that asks, and token is its access token, or "". Both texts must pass
// [CheckRights].
func CheckLockout(current, next, who, token string) error {
	return core.CheckLockout(current, next, who, token)
}

// IgnoredQuotas returns the quotas in text that can never apply. text is to replace the permissions in
// current.
func IgnoredQuotas(text, current string) []acl.Problem { return core.IgnoredQuotas(text, current) }

// WithoutRules returns those clients to which a valid text of permissions gives no permission at all.
func WithoutRules(text string, clients []string) []string { return core.WithoutRules(text, clients) }

// WithoutLocks returns those clients that could take no lock under a text of permissions, which must be
// valid and have rules.
func WithoutLocks(text string, clients []string) []string { return core.WithoutLocks(text, clients) }
