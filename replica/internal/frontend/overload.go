package frontend

import (
	"fmt"
	"time"

	dlmv1 "dlm/api/dlm/v1"
)

// lateAfter is the delay (see SetDelay) from which the leader refuses new sessions. Each one would
// delay the renewals further, until holders lose their locks.
const lateAfter = 500 * time.Millisecond

// SetDelay records how long requests wait before they reach Receive.
func (f *Frontend) SetDelay(delay time.Duration) { f.delay = delay }

// Delay returns what SetDelay has recorded.
func (f *Frontend) Delay() time.Duration { return f.delay }

// overloaded returns why a new request is refused for now, or "". A prompt refusal costs little,
// while a request that waits until its caller has left costs the full work and helps nobody.
func (f *Frontend) overloaded(now time.Duration, r *dlmv1.Request) string {
	if f.delay >= lateAfter && opensClientSession(r) {
		return fmt.Sprintf("the server is short of CPU time and takes no new sessions: renewals are %v late",
			f.delay.Round(100*time.Millisecond))
	}
	backlog, limit := f.requests.unlogged(), f.cfg.MaxPending
	if renewsOrReleases(r) {
		limit *= 2
	} else if wait := f.requests.longestWait(now); wait > f.cfg.MaxWait && backlog > f.cfg.MaxPending/64 {
		return fmt.Sprintf("%d requests are waiting to be logged, the oldest for %v",
			backlog, wait.Round(time.Millisecond))
	}
	if backlog >= limit {
		return fmt.Sprintf("%d requests are waiting to be logged; the limit is %d", backlog, limit)
	}
	return ""
}

// outOfMemory returns why a new request cannot be kept until it is logged, or "".
func (f *Frontend) outOfMemory(p *pending) string {
	used, limit := *f.requests.memoryOf(p), f.cfg.MaxPendingBytes
	if renewsOrReleases(p.req) {
		limit *= 2
	}
	if used < limit {
		return ""
	}
	return fmt.Sprintf("%d bytes of requests are waiting to be logged; the limit is %d", used, limit)
}

// opensClientSession is false for an operator's session, which is needed to relieve the server.
func opensClientSession(r *dlmv1.Request) bool {
	return r.GetOpen() != nil && !dlmv1.IsOperatorKey(r.GetOpen().GetKey())
}

// renewsOrReleases reports whether a request keeps or releases what its session holds. An
// overloaded server still takes these, so that leases do not expire and waiters get their locks.
func renewsOrReleases(r *dlmv1.Request) bool {
	switch r.GetOp().(type) {
	case *dlmv1.Request_KeepAlive, *dlmv1.Request_Renew, *dlmv1.Request_Attach:
		return true
	case *dlmv1.Request_Release, *dlmv1.Request_Cancel, *dlmv1.Request_Close:
		return true
	case *dlmv1.Request_ReportExit: // it precedes a release, and a retry would come too late
		return true
	}
	return false
}

// longestWait is how long the oldest of the small requests has waited for the next batch.
func (t *requestTable) longestWait(now time.Duration) time.Duration {
	if len(t.small) == 0 {
		return 0
	}
	return now - t.small[0].since
}
