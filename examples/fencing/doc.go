// Package fencing shows how a resource rejects a client that has lost its lock. Every write carries
// the lock's fencing token. The resource remembers the highest token it has seen, and rejects lower
// ones.
//
//	holder A, token 33 ---- pause ---------------------------> write(33): rejected
//	                        lock passes to holder B, token 34 --> write(34): done, stores 34
//
// The check and the write must be atomic. A database uses a transaction for that, an object store a
// conditional write, and a file an operating system lock.
package fencing

import "fmt"

// StaleError reports that the resource has already seen a higher token.
type StaleError struct{ Token, Seen uint64 }

func (e *StaleError) Error() string {
	return fmt.Sprintf("fencing: token %d is stale: %d was seen", e.Token, e.Seen)
}
