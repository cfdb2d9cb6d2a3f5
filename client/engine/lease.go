package engine

import (
	"math"
	"math/bits"
	"time"
)

// clockSample relates cluster time to the local clock. A request was first sent at the local time
// sent, and was logged with the cluster time stamp. So at sent, cluster time was at most stamp.
//
//	local    ----sent---------------------------- sent + (D-stamp)/rho ---> D may have passed
//	cluster  ---------stamp-------------------------------D--------------->
//
// Cluster time runs at most rho = 1 + ppm/1e6 times as fast as the local clock, where ppm is the
// cluster's drift bound. It stands still while there is no leader, which only lengthens a lease.
// sent is the time of the first attempt, because the answer to a retry may carry its stamp. A sample
// is valid for every deadline D of the cluster, whichever session it came from.
//
// Only a successful answer yields a sample. A failure may have the stamp of an earlier entry.
type clockSample struct {
	sent  time.Duration
	stamp uint64 // 0 if there is no sample yet
}

// localTime returns the earliest local time at which cluster time can reach a deadline.
func (c clockSample) localTime(deadline, ppm uint64) time.Duration {
	if c.stamp == 0 || deadline <= c.stamp {
		return c.sent // it may already have passed
	}
	return c.sent + localDuration(deadline-c.stamp, ppm)
}

// betterThan reports whether c yields later local times than o, and so longer leases.
func (c clockSample) betterThan(o clockSample, ppm uint64) bool {
	switch {
	case c.stamp == 0:
		return false
	case o.stamp == 0:
		return true
	case c.stamp >= o.stamp:
		return c.sent-o.sent > localDuration(c.stamp-o.stamp, ppm)
	default:
		return o.sent-c.sent < localDuration(o.stamp-c.stamp, ppm)
	}
}

// addSample keeps the best clock sample. Every valid sample is safe, so the engine needs only one.
func (e *Engine) addSample(c clockSample) {
	if e.predatesMissedTime(c) {
		return
	}
	if c.sent >= e.lastSample.sent {
		e.lastSample = c
	}
	if c.betterThan(e.sample, e.driftPPM) {
		e.sample = c
	}
}

// farAway is 146 years. Capping durations at it keeps their sums with a local time from overflowing.
const farAway = math.MaxInt64 / 2

// localDuration returns the least local time in which cluster time can advance by nanos.
func localDuration(nanos, ppm uint64) time.Duration {
	nanos = min(nanos, farAway)
	hi, lo := bits.Mul64(nanos, 1e6)
	q, _ := bits.Div64(hi, lo, 1e6+ppm)
	return time.Duration(q)
}

// LeaseCorrections counts the changes of the drift bound, and the hold limits that a rollback has
// shortened. When it grows, every LeaseEnd that was reported earlier may be too late.
func (e *Engine) LeaseCorrections() int { return e.leaseCorrections }
