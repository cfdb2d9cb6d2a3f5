package replica

import (
	"encoding/binary"
	"fmt"

	"go.etcd.io/raft/v3/raftpb"

	dlmv1 "dlm/api/dlm/v1"
)

// readRequest is a linearizable read and who asked.
type readRequest struct {
	conn   uint64
	read   *dlmv1.Read
	backup bool   // not a read: the backup of that id is to begin
	next   bool   // not a read: the first one that is parked for the connection
	after  uint64 // of a watch: up to this log position there is nothing new, as is known by now
}

// readGroup is the reads that one read index of raft's is for.
type readGroup struct {
	ctx       uint64
	confirmed bool
	index     uint64
	reads     []readRequest
}

// readQueue holds the reads that wait.
//
//	fresh --> groups --> ready ------------------> answered
//	                       |  ^        |               ^
//	                       v  |        +--> fileSide --+
//	                      parked: the asker has not taken what it was given
//
// An answer is made when there is room to send it, and a Flush makes about Config.ReadSlice bytes of them: so neither one who asks for
// much nor one who takes nothing keeps others waiting, or costs more memory than the requests.
type readQueue struct {
	fresh   []readRequest // wait for a read index
	groups  []*readGroup  // wait for the lock table to reach it
	ready   []readRequest
	lastCtx uint64
	conf    *raftpb.ConfState // the configuration under which lastCtx was requested
	count   int               // of all these
	parked  int               // reads of all connections that wait for room
	watches watches
}

// keptReads bounds the memory of answered reads that the next ones use again.
const keptReads = 1024

func (q *readQueue) empty() bool { return q.count == 0 }

// left counts one less.
func (q *readQueue) left() {
	if q.count--; q.count < 0 {
		panic(broken("more reads are dealt with than waited"))
	}
}

func (n *Node) receiveRead(id uint64, r *dlmv1.Read) {
	reason, detail := n.closedFor()
	if reason == dlmv1.Reason_REASON_OK && n.reads.count >= n.cfg.MaxPending {
		reason, detail = dlmv1.Reason_REASON_OVERLOADED, "too many reads are pending"
	}
	if reason == dlmv1.Reason_REASON_OK && !r.GetListHolds().GetExpiring() { // part of a renewal, which no quota refuses
		if detail = n.tooFast(id); detail != "" {
			reason = dlmv1.Reason_REASON_OVERLOADED
		}
	}
	if reason != dlmv1.Reason_REASON_OK {
		n.refuseRead(readRequest{conn: id, read: r}, reason, detail)
		return
	}
	n.reads.fresh = append(n.reads.fresh, readRequest{conn: id, read: r})
	n.reads.count++
}

func (n *Node) refuseRead(r readRequest, reason dlmv1.Reason, detail string) {
	if r.backup {
		n.endBackup(reason, detail)
		return
	}
	n.conns.read(r.conn, &dlmv1.ReadAnswer{Id: r.read.GetId(), Reason: reason, Detail: detail})
}

// confirmed is raft's answer: a read at or after the index is linearizable. That holds for every
// read that arrived before the request, so it also confirms earlier groups whose answer never came.
func (q *readQueue) confirmed(ctx, index uint64) {
	for _, g := range q.groups {
		if g.ctx <= ctx && !g.confirmed {
			g.confirmed, g.index = true, index
		}
	}
}

// serveReads asks raft for a read index for the reads that have arrived, and answers some of those whose index is applied. It is
// called only while leading: before the empty entry of the term is applied, raft would let a lone voter read too early.
func (n *Node) serveReads() {
	if !n.leading {
		return
	}
	q := &n.reads
	// Raft resends a pending request with every heartbeat, but checks the quorum only when a response
	// arrives. After a configuration change nobody may be left to respond, so ask again.
	if len(q.fresh) > 0 || len(q.groups) > 0 && q.conf != n.members.conf {
		q.lastCtx, q.conf = q.lastCtx+1, n.members.conf
		q.groups = append(q.groups, &readGroup{ctx: q.lastCtx, reads: q.fresh})
		q.fresh = nil
		n.rn.ReadIndex(binary.BigEndian.AppendUint64(nil, q.lastCtx))
		n.pump()
	}
	for len(q.groups) > 0 && q.groups[0].confirmed && q.groups[0].index <= n.applied {
		if len(q.ready) == 0 {
			q.ready = q.groups[0].reads
		} else {
			q.ready = append(q.ready, q.groups[0].reads...)
		}
		q.groups = q.groups[1:]
	}
	spent := q.ready[:0]
	for end := n.conns.readBytes + uint64(n.cfg.ReadSlice); len(q.ready) > 0 && n.conns.readBytes < end; {
		r := q.ready[0]
		q.ready[0] = readRequest{}
		q.ready = q.ready[1:]
		q.left()
		n.serveRead(r)
	}
	if len(q.ready) == 0 {
		q.ready = nil
		if q.fresh == nil && cap(spent) <= keptReads {
			q.fresh = spent
		}
	}
}

// room says whether an answer to a read may be made for the connection.
func (n *Node) room(c *conn) bool { return c.unary || c.untaken+c.reading < n.cfg.ReadWindow }

// park lets a read wait until there is room for its answer. With too many of them it is refused: one who never reads is found out by
// what waits for it.
func (n *Node) park(c *conn, r readRequest) {
	if n.reads.parked >= n.cfg.MaxPending {
		n.refuseRead(r, dlmv1.Reason_REASON_OVERLOADED, fmt.Sprintf("%d reads are waiting for clients to receive earlier responses", n.reads.parked))
		return
	}
	n.reads.parked++
	c.parked = append(c.parked, r)
	n.waitForRoom(c)
}

// waitForRoom has the connection's parked reads looked at again when there may be room. What the file goroutine still reads for it comes
// back by itself.
func (n *Node) waitForRoom(c *conn) {
	if c.untaken > 0 && !c.awaited {
		c.awaited = true
		n.conns.awaits = append(n.conns.awaits, c.id)
	}
}

// resume puts the connection's parked reads in line, of which one is served at a time.
func (n *Node) resume(c *conn) {
	if len(c.parked) > 0 && !c.resumed {
		c.resumed = true
		n.reads.ready = append(n.reads.ready, readRequest{conn: c.id, next: true})
		n.reads.count++
	}
}

func (n *Node) serveParked(c *conn) {
	c.resumed = false
	switch {
	case len(c.parked) == 0:
	case !n.room(c):
		n.waitForRoom(c)
	default:
		r := c.parked[0]
		c.parked[0] = readRequest{}
		c.parked = c.parked[1:]
		n.reads.parked--
		n.answerRead(r)
		n.resume(c)
	}
}

// Taken says that all has been sent that was handed out for the connection up to the Effects.Await that named it.
func (n *Node) Taken(id uint64) {
	if c := n.conns.live[id]; c != nil {
		c.untaken, c.awaited = 0, false
		n.resume(c)
	}
}

// serveRead deals with what is next in line.
func (n *Node) serveRead(r readRequest) {
	if r.backup {
		n.beginBackup(r.conn)
		return
	}
	switch c := n.conns.live[r.conn]; {
	case c == nil: // nobody wants to know any more
	case r.next:
		n.serveParked(c)
	case len(c.parked) > 0 || !n.room(c):
		n.park(c, r)
	default:
		n.answerRead(r)
	}
}

func (n *Node) answerRead(r readRequest) {
	a := n.core.DeniedRead(n.conns.who(r.conn), r.read)
	switch {
	case a != nil: // or told what depends on who asks
	case r.read.GetListMembers() != nil:
		a = &dlmv1.ReadAnswer{Members: n.Group()}
	case r.read.GetWatchLocks() != nil:
		if a = n.watched(r); a == nil {
			return
		}
	default:
		a = n.core.Read(r.read)
	}
	// The time of the read, which may be long after that of the last entry: an idle server writes none.
	a.Id, a.Index, a.Stamp = r.read.GetId(), n.applied, max(n.core.Now(), n.lead.read(n.now))
	if a.GetReason() != dlmv1.Reason_REASON_OK {
		n.conns.read(r.conn, a)
		return
	}
	if op := r.read.GetReadFile(); op != nil {
		n.serveFileRead(r, op, a)
		return
	}
	if st := a.GetStatus(); st != nil {
		st.MemberId, st.Version = n.cfg.MemberID, n.cfg.Version
		st.Term, st.Index, st.SnapshotIndex = n.term, n.applied, n.snap.index
	}
	n.conns.read(r.conn, a)
}

// refuseAll refuses every read that waits, but for those that the file goroutine has.
func (q *readQueue) refuseAll(n *Node, reason dlmv1.Reason, detail string) {
	for _, id := range sortedConns(n.conns.live) {
		c := n.conns.live[id]
		parked := c.parked
		q.parked, c.parked = q.parked-len(parked), nil
		for _, r := range parked {
			n.refuseRead(r, reason, detail)
		}
		for _, x := range c.watches {
			n.refuseRead(x.readRequest, reason, detail)
		}
		c.watches = nil
	}
	q.watches = watches{}
	all := q.ready
	for _, g := range q.groups {
		all = append(all, g.reads...)
	}
	for _, r := range append(all, q.fresh...) {
		q.left()
		if !r.next {
			n.refuseRead(r, reason, detail)
		}
	}
	q.fresh, q.groups, q.ready = nil, nil, nil
}
