package replica

import (
	dlmv1 "dlm/api/dlm/v1"
	"dlm/replica/internal/handover"
)

// A stopping leader first lets its clients connect to its successor, and then transfers leadership.
// Package handover times these steps, and this file carries them out.

// handingOver reports whether this is a stopping leader that is still trying to transfer leadership.
func (n *Node) handingOver() bool {
	if !n.stopped || !n.leading {
		return false
	}
	return n.now < n.stoppedAt+handover.Timeout && !isSoleVoter(n.members.conf, n.cfg.MemberID)
}

// handOver takes a stopping leader's next step. The transfer spares the clients an election
// timeout. No proposal is lost, because Raft first sends the successor the whole log.
func (n *Node) handOver() {
	if !n.handingOver() {
		return
	}
	successor, address := n.handover.Successor()
	if successor == 0 {
		successor = n.placementView().Successor()
		address = n.roster().record(successor).GetAddress()
		if n.handover.Choose(n.now, successor, address, n.front.Streams()) {
			n.sendTo(successor, &dlmv1.PeerMessage{Succeed: true})
		}
	}
	if !n.detector.Healthy(successor) {
		n.transferLeader(n.placementView().Successor()) // any other voter is better than none
		return
	}
	switch n.handover.Next(n.now, n.front.Streams) {
	case handover.TellClients:
		hello := n.hello(0)
		hello.Next = address
		n.front.GreetAll(hello)
	case handover.Transfer:
		n.transferLeader(successor)
	}
}

// Succeeds reports whether this member is about to take over from a stopping leader. New client
// connections should then wait for it, and not be forwarded.
func (n *Node) Succeeds() bool { return n.succession.Pending(n.now, n.detector.Leader()) }

// Parting reports whether this member has transferred leadership and is waiting for its clients to
// disconnect. It sends them nothing meanwhile.
func (n *Node) Parting() bool { return n.handover.Parting() }
