package fleet

import (
	"time"

	"dlm/internal/fleetvalue"
)

// State is the state of a [Run].
type State string

// These are the states of a run. client.PartitionState describes them.
const (
	Running  State = "running"
	Failing  State = "failing"
	Stopping State = "stopping"
	Hung     State = "hung"
	Waiting  State = "waiting"
)

// A Run is the work under one hold of a partition, with all its repetitions.
type Run struct {
	TTL, Grace time.Duration
	LastError  error

	waits   bool          // for earlier work on the partition
	running bool          // the work has been called, and has not returned
	since   time.Duration // when it began to wait or to run

	failures    int // in the present series
	first, last time.Duration
	lasted      time.Duration // the latest call that has failed

	stopped bool
	abortAt time.Duration // once it is stopped
	lost    bool

	published string
}

// Waits records that earlier work on the partition is still running.
func (r *Run) Waits(now time.Duration) { r.waits, r.since = true, now }

// Called records a start of the work.
func (r *Run) Called(now time.Duration) { r.waits, r.running, r.since = false, true, now }

// Returned records the work's result, and returns the pause before its next start. The longest pause is a
// quarter of the TTL, so that each partition can show within one TTL whether it still fails.
func (r *Run) Returned(now time.Duration, err error) (pause time.Duration) {
	r.failures, r.running = r.series(now), false
	if err == nil {
		r.failures = 0
		return Pause
	}
	if r.failures == 0 {
		r.first = now
	}
	r.failures++
	r.last, r.lasted, r.LastError = now, now-r.since, err
	const mostDoublings = 20 // beyond the longest TTL
	return min(Pause<<min(r.failures-1, mostDoublings), r.TTL/4)
}

// Stopped records that the work was told to stop. Its abort follows after the grace.
func (r *Run) Stopped(now time.Duration) {
	if !r.stopped {
		r.stopped, r.abortAt = true, now+r.Grace
	}
}

// Lost records the loss of the hold, which aborts the work at once.
func (r *Run) Lost(now time.Duration) {
	r.Stopped(now)
	r.lost, r.abortAt = true, min(r.abortAt, now)
}

// slowestFailure covers the two minutes after which Linux gives up connecting.
const slowestFailure = 150 * time.Second

// series returns the number of failures in the present series. That ends once the work has run for a TTL, and
// for longer than it can take to fail: a connection pool may need 30 s to report that its database is down.
func (r *Run) series(now time.Duration) int {
	if r.running && now-r.since >= max(r.TTL, min(2*r.lasted, slowestFailure)) {
		return 0
	}
	return r.failures
}

func (r *Run) patience() time.Duration { return max(r.Grace, Pause) }

func (r *Run) isOverdue(now time.Duration) bool {
	return r.running && r.stopped && now >= r.abortAt+r.patience()
}

func (r *Run) keepsFailing(now time.Duration) bool {
	return r.series(now) > 2 && r.last-r.first >= r.TTL
}

// State returns the state at a time.
func (r *Run) State(now time.Duration) State {
	switch {
	case r.isOverdue(now):
		return Hung
	case r.stopped:
		return Stopping
	case r.waits:
		return Waiting
	case r.series(now) > 0:
		return Failing
	}
	return Running
}

// value returns what operators should see on the hold.
func (r *Run) value(now time.Duration) string {
	waitsTooLong := r.waits && now >= r.since+r.patience()
	switch {
	case r.isOverdue(now) || waitsTooLong:
		return fleetvalue.PartitionHung
	case r.keepsFailing(now):
		return fleetvalue.PartitionFailing
	}
	return ""
}
