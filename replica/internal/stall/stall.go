// Package stall decides that a leader cannot commit. The metric, the list of members and the server's
// refusals all report this one decision.
//
// The decision changes nothing in the cluster. Package placement moves leadership, much sooner, if
// another member could do better.
package stall

import "time"

// After is how long pending entries may make no progress. It outlasts a transfer of leadership away
// from a failed disk or link.
const After = 5 * time.Second

// Timer measures how long a leader's pending entries have made no progress. It uses clock readings,
// because a single server has no ticks. The zero value is ready for use.
type Timer struct {
	pending bool
	applied uint64
	since   time.Duration
}

// Observe takes a member's applied index, and whether it is an elected leader with entries beyond it.
func (t *Timer) Observe(now time.Duration, applied uint64, pending bool) {
	if pending != t.pending || applied != t.applied {
		*t = Timer{pending: pending, applied: applied, since: now}
	}
}

// Stalled returns the time without progress once that has reached After, and otherwise 0.
func (t *Timer) Stalled(now time.Duration) time.Duration {
	if !t.pending || now < t.since+After {
		return 0
	}
	return now - t.since
}

// StalledBehind returns the time without progress, or 0 below After, for a leader that can add no entry
// until a running log write ends. That write counts like a pending entry.
func (t *Timer) StalledBehind(now, writeBegan time.Duration) time.Duration {
	write := Timer{pending: true, since: max(t.since, writeBegan)}
	return max(t.Stalled(now), write.Stalled(now))
}
