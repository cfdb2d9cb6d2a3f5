package offline

import (
	"dlm/core"
	"dlm/internal/acl"
)

// CheckRights returns why a server would refuse a text of permissions as invalid, or nil.
func CheckRights(text string) error { return core.CheckRights(text) }

// CheckLockout returns why a server would not let the client who replace the current permissions by
// next, or nil. Both texts must pass [CheckRights]. token is that client's access token, or "".
func CheckLockout(current, next, who, token string) error {
	return core.CheckLockout(current, next, who, token)
}

// IgnoredQuotas returns the quotas that can never apply in a text that is to replace the current one.
func IgnoredQuotas(text, current string) []acl.Problem { return core.IgnoredQuotas(text, current) }

// WithoutRules returns those clients to which a valid text of permissions gives no permission at all.
func WithoutRules(text string, clients []string) []string { return core.WithoutRules(text, clients) }

// WithoutLocks returns those clients that could take no lock under a valid text with rules.
func WithoutLocks(text string, clients []string) []string { return core.WithoutLocks(text, clients) }
