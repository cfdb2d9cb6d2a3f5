package replica

import (
	"time"

	dlmv1 "dlm/api/dlm/v1"
)

// A leader that stops lets its clients connect to its successor before it transfers leadership.
// Many new connections take much longer than an election, and no client could get a lock meanwhile.
//
//	leader                      successor                       client
//	names the successor ------> holds new connections <-------- connects to the successor too
//	serves a little longer                                      keeps using the leader
//	transfers leadership -----> leads, greets the clients ----> switches, closes the old connection

// handover is the progress of a leader that stops.
type handover struct {
	successor   uint64        // 0 = not chosen yet
	address     string        // the successor's; "" = unknown, so clients are not told
	clientsTold bool          // the clients have been given the address
	nextStepAt  time.Duration // when to tell the clients, or after that, when to transfer leadership

	closeAt time.Duration // when to close the remaining client connections; 0 = not waiting for them
	hangup  bool          // the next Flush sets Effects.Hangup
}

// succession records that a stopping leader has named this member as its successor.
type succession struct {
	predecessor uint64
	expiresAt   time.Duration
}

const (
	// handoverTimeout is how long a stopping leader tries to transfer leadership.
	handoverTimeout = 2 * time.Second
	// successorHeadStart is how much earlier than the clients the successor is told. Without it,
	// the successor would forward the first clients back to the leader.
	successorHeadStart = 5 * time.Millisecond

	// Clients get minConnectTime to connect to the successor, plus connectTimePerClient for each of
	// them, up to maxConnectTime.
	minConnectTime       = 20 * time.Millisecond
	connectTimePerClient = 500 * time.Microsecond
	maxConnectTime       = 500 * time.Millisecond

	// disconnectTime is how long clients have to close their connections after the transfer. Most
	// do so as soon as the new leader greets them.
	disconnectTime = 50 * time.Millisecond
)

// handingOver reports whether this is a stopping leader that is still trying to transfer leadership.
func (n *Node) handingOver() bool {
	if !n.stopped || !n.leading {
		return false
	}
	return n.now < n.stoppedAt+handoverTimeout && !isSoleVoter(n.members.conf, n.cfg.MemberID)
}

// handOver takes a stopping leader's next step. The transfer spares the clients an election
// timeout. No proposal is lost, because Raft first sends the successor the whole log.
func (n *Node) handOver() {
	if !n.handingOver() {
		return
	}
	h := &n.handover
	if h.successor == 0 {
		n.chooseSuccessor()
	}
	switch {
	case !n.detector.Healthy(h.successor):
		n.transferLeader(n.placementView().Successor()) // any other voter is better than none
	case n.now < h.nextStepAt:
		// The successor or the clients are still getting ready.
	case h.address != "" && !h.clientsTold:
		h.clientsTold = true
		h.nextStepAt = n.now + n.announceSuccessor(h.address)
	default:
		n.transferLeader(h.successor)
	}
}

// chooseSuccessor picks the next leader, and tells it if there are clients that will connect to it.
func (n *Node) chooseSuccessor() {
	h := &n.handover
	h.successor = n.placementView().Successor()
	h.address = n.roster().record(h.successor).GetAddress()
	h.nextStepAt = n.now
	if h.address != "" && n.front.Streams() > 0 {
		n.sendTo(h.successor, &dlmv1.PeerMessage{Succeed: true})
		h.nextStepAt += successorHeadStart
	}
}

// announceSuccessor sends the clients the successor's address, and returns their time to connect.
func (n *Node) announceSuccessor(address string) time.Duration {
	hello := n.hello(0)
	hello.Next = address
	n.front.GreetAll(hello)
	if streams := n.front.Streams(); streams > 0 {
		return min(minConnectTime+time.Duration(streams)*connectTimePerClient, maxConnectTime)
	}
	return 0
}

// handoverTimer returns the time of the handover's next step, if one is scheduled.
func (n *Node) handoverTimer() (at time.Duration, ok bool) {
	h := &n.handover
	if h.nextStepAt > n.now && n.handingOver() {
		return h.nextStepAt, true
	}
	return h.closeAt, h.closeAt != 0
}

// handleSucceed handles a stopping leader's notice that this member is its successor.
func (n *Node) handleSucceed(from uint64) {
	n.succession = succession{predecessor: from, expiresAt: n.now + 2*maxConnectTime}
}

// Succeeds reports whether this member is about to take over from a stopping leader. New client
// connections should then wait for it, and not be forwarded.
func (n *Node) Succeeds() bool {
	s, leader := n.succession, n.detector.Leader()
	return n.now < s.expiresAt && (leader == s.predecessor || leader == 0)
}

// Parting reports whether this member has transferred leadership and is waiting for its clients to
// disconnect. It sends them nothing meanwhile.
func (n *Node) Parting() bool { return n.handover.closeAt != 0 }

// disconnectClients ends the client connections when leadership ends. Clients that know the
// successor get a moment to switch by themselves.
func (n *Node) disconnectClients() {
	if n.stopped && n.handover.clientsTold && n.front.Streams() > 0 {
		n.front.Mute(true)
		n.handover.closeAt = n.now + disconnectTime
		return
	}
	n.handover.hangup = true
}

// finishDisconnect ends that wait when the time is up or all clients have disconnected.
func (n *Node) finishDisconnect() {
	h := &n.handover
	if n.Parting() && (n.now >= h.closeAt || n.front.Streams() == 0) {
		n.front.Mute(false)
		h.closeAt, h.hangup = 0, true
	}
}
