package grpcserver

import (
	"maps"
	"slices"
	"time"

	dlmv1 "dlm/api/dlm/v1"
)

// A follower sets a standby connection up completely, with its goroutines and buffers, but does not pass
// it to the node. A new leader has thousands of them and no time to spare, so all that remains for it to
// do is to send each client a hello.

// standBy tells the client of a new standby connection that this member follows.
func (l *nodeLoop) standBy(e *event) {
	l.peers[e.conn], l.standby[e.conn] = e.peer, e.who
	hello := &dlmv1.Hello{ClusterId: l.self.Cluster[:], MemberId: l.self.Member, Follower: true, Standby: true}
	frame := &dlmv1.ServerFrame{Hello: hello}
	if e.peer.Deliver(frame, int64(frame.SizeVT())) {
		l.unflushed = append(l.unflushed, e.peer)
	}
}

// refuseStandby ends a connection that has sent a frame while it stands by.
func (l *nodeLoop) refuseStandby(conn uint64) {
	if _, standsBy := l.standby[conn]; standsBy {
		l.peers[conn].Abort(errFollows)
		l.disconnect(conn)
	}
}

// promoteStandbys passes the standby connections to the node once it leads.
func (l *nodeLoop) promoteStandbys(now time.Duration) {
	if len(l.standby) == 0 || !l.router.View().Leads {
		return
	}
	l.node.ConnectAll(now, slices.Collect(maps.Keys(l.standby)))
	for conn, principal := range l.standby {
		l.node.Knows(conn, principal)
	}
	clear(l.standby)
	l.inbox.nudge() // the next turn sends the hellos
}
