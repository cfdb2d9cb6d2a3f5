// Package fencing shows how a resource rejects a client that has lost its lock. Every read and every
// write carries the lock's fencing token. The resource stores the highest token it has seen, and
// rejects lower ones.
//
//	holder A, token 33: read(33) ---- pause -----------------> write(33): rejected
//	holder B, token 34:                 read(34): stores 34 ------------------------> write(34): done
//
// If the read did not store the token, A's write would succeed, and B would overwrite it with a
// value computed from older data.
//
// The check and the access must be atomic. A database uses one statement for that, an object store a
// conditional write, and a file an operating system lock.
package fencing

import "fmt"

// StaleError reports that the resource has already seen a higher token.
type StaleError struct{ Token, Seen uint64 }

func (e *StaleError) Error() string {
	return fmt.Sprintf("fencing: token %d is stale: %d was seen", e.Token, e.Seen)
}
