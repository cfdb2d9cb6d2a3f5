package frontend

import (
	"fmt"
	"time"

	dlmv1 "dlm/api/dlm/v1"
)

func (f *Frontend) overloaded(now time.Duration, r *dlmv1.Request) string {
	backlog, limit := f.requests.unlogged(), f.cfg.MaxPending
	if renewsOrReleases(r) {
		limit *= 2
	} else if wait := f.requests.longestWait(now); wait > f.cfg.MaxWait && backlog > f.cfg.MaxPending/64 {
		return fmt.Sprintf("%d requests are waiting to be logged, the oldest for %v", backlog, wait.Round(time.Millisecond))
	}
	if backlog >= limit {
		return fmt.Sprintf("%d requests are waiting to be logged; the limit is %d", backlog, limit)
	}
	return ""
}

// renewsOrReleases reports whether a request keeps or releases what its session holds. An
// overloaded server still takes these, so that leases do not expire and waiters get their locks.
func renewsOrReleases(r *dlmv1.Request) bool {
	switch r.GetOp().(type) {
	case *dlmv1.Request_KeepAlive, *dlmv1.Request_Renew, *dlmv1.Request_Release, *dlmv1.Request_Cancel, *dlmv1.Request_Close:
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
