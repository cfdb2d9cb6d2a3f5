package replica

import (
	"slices"
	"time"

	dlmv1 "dlm/api/dlm/v1"
)

// After a failover, the former leader's clients compete for connections with those that it refused
// at its connection limit. A server cannot tell them apart until their first request. So a new leader
// reserves as many connections as its predecessor had, and ends a stream or call that would use a
// reserved connection to open a new session.

// reservationLasts is how long a new leader waits for its predecessor's clients. A client with a
// session reconnects within seconds, whatever its TTL.
const reservationLasts = 30 * time.Second

// reservation is the connections that are kept for the former leader's clients.
type reservation struct {
	open      int             // see SetConnections
	size      int             // how many to reserve, as that leader last reported
	streams   map[uint64]bool // the streams and calls that have sent a request; true if they began without a session
	newcomers int             // how many of those began without a session
}

// Displaces reports whether a stream or call must be ended instead of passing its frame to Receive, because it
// would keep a client with a session from connecting. limit is the server's connection limit.
func (n *Node) Displaces(now time.Duration, id uint64, f *dlmv1.ClientFrame, limit int64) bool {
	r := &n.reservation
	reserved := n.reserved(now)
	if reserved == 0 || len(f.GetRequests()) == 0 {
		return false
	}
	if _, known := r.streams[id]; known {
		return false
	}
	isNewcomer := !slices.ContainsFunc(f.GetRequests(), func(q *dlmv1.Request) bool { return q.GetSession() != 0 })
	if isNewcomer && int64(reserved+r.newcomers) >= limit {
		return true
	}
	if r.streams == nil {
		r.streams = map[uint64]bool{}
	}
	r.streams[id] = isNewcomer
	if isNewcomer {
		r.newcomers++
	}
	return false
}

// SetConnections reports how many connections count against the server's limit.
func (n *Node) SetConnections(count int) { n.reservation.open = count }

// Reserves reports whether connections are kept for the former leader's clients.
func (n *Node) Reserves(now time.Duration) bool { return n.reserved(now) > 0 }

func (n *Node) reserved(now time.Duration) int {
	if !n.leading || now >= n.members.leaderSince+reservationLasts {
		return 0
	}
	return n.reservation.size
}

// connectionsToReserve returns the size of a successor's reservation.
func (n *Node) connectionsToReserve() int { return max(n.reservation.open, n.reserved(n.now)) }

func (r *reservation) disconnect(id uint64) {
	if r.streams[id] {
		r.newcomers--
	}
	delete(r.streams, id)
}
