package replica

import (
	"time"

	dlmv1 "dlm/api/dlm/v1"
)

// A leader that stops lets its clients connect to its successor before that one leads. Many connections take much longer than an election, and
// nobody would get a lock meanwhile.
//
//	leader                            successor                              client
//	tells both who it will be ------> holds connections that are new <------ connects there too
//	goes on serving for a moment                                             goes on asking the leader
//	hands over ---------------------> leads, greets all whom it holds -----> asks it, and closes the other connection

// move is a leader's way out.
type move struct {
	to     uint64        // who succeeds it; 0 = that is not decided
	at     time.Duration // when the next step is due
	where  string        // the successor's address, for clients; "" = they are told nothing
	told   bool          // they know
	closes time.Duration // when it closes the connections of clients that have not left by themselves; 0 = it does not wait for them
}

// heir is what a member knows that was told that it will lead.
type heir struct {
	of    uint64 // whom it succeeds
	until time.Duration
}

const (
	// handOverTime is how long a leader that stops tries to hand over. Nobody may be there to take it.
	handOverTime = 2 * time.Second
	// heirFirst is how much earlier than the clients the successor hears of it, or else it would pass on those who are there first.
	heirFirst = 5 * time.Millisecond
	// Clients have movesLeast to connect to the successor, and movesEach more for each of them, at most movesMost.
	movesLeast = 20 * time.Millisecond
	movesEach  = 500 * time.Microsecond
	movesMost  = 500 * time.Millisecond
	// leaveTime is how long clients may take to leave who has handed over. Most do as soon as the next leader greets them.
	leaveTime = 50 * time.Millisecond
)

// handsOver says whether a leader that stops has others to hand over to, and time to do it.
func (n *Node) handsOver() bool {
	return n.stopped && n.leading && n.now < n.peers.stopAt+handOverTime && !alone(n.members.conf, n.cfg.MemberID)
}

// handOver lets a leader that stops give the lead away, as soon as its clients could move. What it has proposed is committed on the way: who takes
// over has it all. Clients then go on without waiting for an election timeout.
func (n *Node) handOver() {
	if !n.handsOver() {
		return
	}
	m := &n.peers.move
	if m.to == 0 {
		m.at = n.now
		m.to = n.placementView().Successor()
		if m.where = n.roster().record(m.to).GetAddress(); m.where != "" && n.front.Streams() > 0 {
			n.tell(m.to, &dlmv1.PeerMessage{Succeed: true})
			m.at += heirFirst
		}
	}
	switch {
	case n.now < m.at && n.detector.Healthy(m.to):
	case m.where != "" && !m.told && n.detector.Healthy(m.to):
		m.told = true
		m.at = n.now + n.sendAhead(m.where)
	case n.detector.Healthy(m.to):
		n.transferLeader(m.to)
	default:
		n.transferLeader(n.placementView().Successor())
	}
}

// sendAhead tells clients where to go, and says how long they need.
func (n *Node) sendAhead(where string) time.Duration {
	hello := n.hello()
	hello.Next = where
	n.front.GreetAll(hello)
	if streams := n.front.Streams(); streams > 0 {
		return min(movesLeast+time.Duration(streams)*movesEach, movesMost)
	}
	return 0
}

// expectLead is what the leader tells its successor.
func (n *Node) expectLead(from uint64) { n.peers.heir = heir{from, n.now + 2*movesMost} }

// Succeeds says that this member will lead in a moment, in place of the one that does: clients that connect now have come for that.
func (n *Node) Succeeds() bool {
	h := n.peers.heir
	return n.now < h.until && (n.detector.Leader() == h.of || n.detector.Leader() == 0)
}

// Parting says that this member has handed over, and leaves it to its clients for a moment to go on elsewhere. It says nothing to them any more.
func (n *Node) Parting() bool { return n.peers.move.closes != 0 }

// part closes the connections of clients: at once if they know of no other server.
func (n *Node) part() {
	if n.stopped && n.peers.move.told && n.front.Streams() > 0 {
		n.front.Mute(true)
		n.peers.move.closes = n.now + leaveTime
		return
	}
	n.peers.hangup = true
}

// parted does so later, when time is up or all have left.
func (n *Node) parted() {
	if m := &n.peers.move; m.closes != 0 && (n.now >= m.closes || n.front.Streams() == 0) {
		n.front.Mute(false)
		m.closes, n.peers.hangup = 0, true
	}
}
