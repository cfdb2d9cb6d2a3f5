package offline

import (
	"cmp"
	"errors"
	"fmt"
	"iter"
	"slices"
	"time"

	"dlm/core"
)

// ErrShortWait matches a [*ShortWaitError].
var ErrShortWait = errors.New("the wait is shorter than a lease of the old cluster")

// A Lease describes a session of the old cluster. A backup knows only its Session and its TTL.
type Lease = core.Lease

// ShortWaitError means that a new cluster would grant locks while jobs of the old one may still hold them.
type ShortWaitError struct {
	Wait time.Duration
	// Longer has the known sessions whose TTL exceeds the wait, the longest first.
	Longer []Lease
}

func (e *ShortWaitError) Error() string {
	return fmt.Sprintf("%v: %v, but session %d has a TTL of %v", ErrShortWait, e.Wait, e.Longer[0].Session, e.Longer[0].TTL)
}

func (e *ShortWaitError) Unwrap() error { return ErrShortWait }

// checkWait refuses a wait that is shorter than any of the leases. It accepts 0, which is an explicit
// choice not to wait.
func checkWait(wait time.Duration, leases iter.Seq[Lease]) error {
	var longer []Lease
	for l := range leases {
		if l.TTL > wait {
			longer = append(longer, l)
		}
	}
	if wait == 0 || len(longer) == 0 {
		return nil
	}
	slices.SortStableFunc(longer, func(a, b Lease) int { return cmp.Compare(b.TTL, a.TTL) })
	return &ShortWaitError{wait, longer}
}
