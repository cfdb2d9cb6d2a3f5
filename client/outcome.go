package client

import (
	"fmt"
	"time"

	dlmv1 "dlm/api/dlm/v1"
)

// An End says how the work under a lock ended.
type End int

const (
	// Finished is the default, whether or not the work has succeeded.
	Finished End = iota
	// NotStarted is like Finished, but the lock is not kept for [AtLeast].
	NotStarted
	// OutOfLease, OutOfHoldLimit and Aborted give the lock up: its lease or its [HoldLimit] was about
	// to expire, or the work was stopped for another reason. The cluster records a loss, and applies
	// the [LockDelay].
	OutOfLease
	OutOfHoldLimit
	Aborted
)

var endingKinds = map[End]dlmv1.Ending_Kind{
	Finished:       dlmv1.Ending_KIND_FINISHED,
	NotStarted:     dlmv1.Ending_KIND_FINISHED,
	OutOfLease:     dlmv1.Ending_KIND_LEASE,
	OutOfHoldLimit: dlmv1.Ending_KIND_HOLD_LIMIT,
	Aborted:        dlmv1.Ending_KIND_ABORTED,
}

// An Outcome is what [Client.History] will say about the work under a lock.
type Outcome struct {
	End End
	// ExitStatus is that of the work's command, or nil.
	ExitStatus *uint32
}

// SetOutcome sets the outcome that the following [Lock.Unlock] or Close reports. It sends nothing by
// itself. Most programs need not call it, because the client reports the losses that it notices.
//
// It returns [ErrUnsupported] while a member of the cluster runs release 0.4 or an older one.
func (lk *Lock) SetOutcome(o Outcome) error {
	kind, known := endingKinds[o.End]
	if !known {
		return fmt.Errorf("client: set the outcome of %q: %w: unknown End %d", lk.name, ErrInvalid, o.End)
	}
	ending := &dlmv1.Ending{Kind: kind}
	if o.ExitStatus != nil {
		ending.ExitStatus = new(*o.ExitStatus)
	}
	if !lk.s.c.RecordsOutcomes() {
		return fmt.Errorf("client: set the outcome of %q: %w until all servers are upgraded", lk.name, ErrUnsupported)
	}
	lk.s.c.onLoop(func(l *loop, _ time.Duration) {
		if !lk.s.ended && !lk.unlocked {
			l.engine.Declare(lk.s.id, lk.Token(), ending, o.End != NotStarted)
		}
	})
	return nil
}

// RecordsOutcomes reports whether the cluster supports [Lock.SetOutcome], and keeps a lock for
// [AtLeast] without its client. It is false until the client has opened a session.
func (c *Client) RecordsOutcomes() (yes bool) {
	c.onLoop(func(l *loop, _ time.Duration) { yes = l.engine.SendsEndings() })
	return yes
}
