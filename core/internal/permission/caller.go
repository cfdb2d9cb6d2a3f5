package permission

import (
	"crypto/sha256"
	"encoding/hex"
	"strings"
)

// A caller (Batch.callers) names a client and its credential. With a certificate it is just the
// client's name. With an access token or a JWT, both called tokens here, it is the name, a zero byte
// and the token's ID. The server resolves a token to a caller before logging a request. Whether the
// token is still valid is decided when the request is applied.

const (
	TokenIDDigits   = 16
	CallerSeparator = "\x00"
)

// tokenID returns the first digits of a token's hash, which identify the token in callers and events.
func tokenID(hash [sha256.Size]byte) string { return hex.EncodeToString(hash[:TokenIDDigits/2]) }

// ClientName returns a caller's name, without its credential.
func ClientName(caller string) string {
	name, _, _ := strings.Cut(caller, CallerSeparator)
	return name
}

// TokenIDOf returns the ID of a caller's access token or JWT, or "" if it used neither.
func TokenIDOf(caller string) string {
	_, id, _ := strings.Cut(caller, CallerSeparator)
	return id
}

// HasPassed reports whether a token's expiry, in Unix seconds, has passed at a date. The expiry 0
// never passes, and any other has passed at the unknown date 0.
func HasPassed(expiry, unixMillis uint64) bool {
	return expiry != 0 && (unixMillis == 0 || unixMillis/1000 >= expiry)
}
