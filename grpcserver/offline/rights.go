package offline

import "dlm/core"

// CheckRights returns why a server would refuse a text of permissions as invalid, or nil.
func CheckRights(text string) error { return core.CheckRights(text) }

// CheckLockout returns why a server would not let the client who replace the current permissions by
// next, or nil. Both texts must pass [CheckRights]. token is that client's access token, or "".
func CheckLockout(current, next, who, token string) error {
	return core.CheckLockout(current, next, who, token)
}
