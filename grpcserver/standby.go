package grpcserver

import (
	"maps"
	"slices"
	"time"

	dlmv1 "dlm/api/dlm/v1"
)

// A standby connection is a complete stream, with its goroutines and buffers, that only the node does
// not know yet. A new leader has thousands of them and no time to spare, so all that is left to do
// then is to send the hello.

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
