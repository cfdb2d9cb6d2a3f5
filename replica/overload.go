package replica

import (
	"fmt"
	"time"

	dlmv1 "dlm/api/dlm/v1"
)

// noRoom is the refusal of a new request that the node cannot take now, if it is one. Refused early, the same request may
// succeed a moment later; taken and left waiting past its caller's patience it would cost the same work and help nobody.
func (n *Node) noRoom(r *dlmv1.Request) (dlmv1.Reason, string) {
	if detail := n.overloaded(r); detail != "" {
		return dlmv1.Reason_REASON_OVERLOADED, detail
	}
	if detail := n.quiet(r); detail != "" {
		return dlmv1.Reason_REASON_OVERLOADED, detail
	}
	if detail := n.noRoomFor(r); detail != "" {
		return dlmv1.Reason_REASON_DISK_FULL, detail
	}
	return dlmv1.Reason_REASON_OK, ""
}

// quiet refuses sessions in a cluster that was made of the survivor of another one, as long as locks of that may still be held. Without a
// session nothing can be granted.
func (n *Node) quiet(r *dlmv1.Request) string {
	if r.GetOpen() == nil {
		return ""
	}
	until, now := n.core.QuietUntil(), n.lead.read(n.now)
	if now >= until {
		return ""
	}
	return fmt.Sprintf("this cluster was recovered from a surviving member and grants no locks for another %v, until the old cluster's leases have expired",
		time.Duration(until-now).Round(time.Second))
}

func (n *Node) overloaded(r *dlmv1.Request) string {
	backlog, most := n.requests.unlogged(), n.cfg.MaxPending
	if upkeep(r) {
		most *= 2
	} else if wait := n.requests.longestWait(n.now); wait > n.cfg.MaxWait && backlog > n.cfg.MaxPending/64 {
		return fmt.Sprintf("%d requests are waiting to be logged, the oldest for %v", backlog, wait.Round(time.Millisecond))
	}
	switch {
	case backlog >= most:
		return fmt.Sprintf("%d requests are waiting to be logged; the limit is %d", backlog, most)
	case r.GetAppend() != nil && n.files.backlog() >= n.cfg.MaxFileBytes:
		return fmt.Sprintf("too many appends are waiting for the disk: %d appends to %d files, %d bytes", n.files.writes.n, len(n.files.writes.files), n.files.unwritten)
	}
	return ""
}

// upkeep says whether a request keeps what its session has, or gives it back. A server that is asked for more than it can do
// goes on doing these: it must not take leases away, nor keep locks from those who wait for them.
func upkeep(r *dlmv1.Request) bool {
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
