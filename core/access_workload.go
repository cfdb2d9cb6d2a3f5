package core

import (
	"crypto/sha256"
	"encoding/base64"
	"strconv"

	"dlm/core/internal/permission"
)

// A workload is a client that authenticates with a JWT. A caller is a string with a client's name and
// the ID of its credential; see internal/permission/workload.go.

// JWTID returns the ID of a JWT with this hash. The expiry must be positive.
func JWTID(hash [sha256.Size]byte, expires int64) string {
	return permission.JWTIDPrefix + base64.RawURLEncoding.EncodeToString(hash[:]) + "@" + strconv.FormatInt(expires, 10)
}

// WorkloadCaller returns the caller for a workload's name and a JWTID.
func WorkloadCaller(name, id string) string { return name + permission.CallerSeparator + id }

// anyTokenOf returns a caller with which a workload's permissions can be looked up.
func anyTokenOf(workload string) string { return WorkloadCaller(workload, permission.JWTIDPrefix) }

// Knows reports whether a workload, given as a caller, has a permission or a session.
func (c *Core) Knows(workload string) bool {
	if c.sessions.usage[permission.ClientName(workload)] != nil {
		return true
	}
	return c.Restricted() && c.permissions.table.AllowingLine(workload, permission.Need{Verb: permission.Any}) > 0
}
