package replica

import (
	"fmt"
	"time"

	"go.etcd.io/raft/v3"
	"go.etcd.io/raft/v3/raftpb"
	"google.golang.org/protobuf/proto"

	dlmv1 "dlm/api/dlm/v1"
)

// peerSide is what concerns the other members of the group. A lone voter has none: it sends nothing, and no timer wakes it for raft.
type peerSide struct {
	several bool // the group has other voters
	out     []PeerFrame
	tickAt  time.Duration // the next tick of raft's clock
	hangup  bool          // for the next Flush

	early      []earlyPreVote // at most one from each member
	bulkWindow int            // see Node.bulkWindow

	stopAt time.Duration // when the node was told to stop
	move   move
	heir   heir
}

// PeerFrame is a PeerMessage for another member. It may be lost, doubled or late. To 0 means all servers that this one was told to join.
type PeerFrame struct {
	To      uint64
	Data    []byte
	Address string // where the member was said to be, for a sender that does not know; mostly empty
	// Bulk frames keep their order, and must not delay the others, which keep theirs.
	Bulk bool
}

// tick lets raft's clock go on. A process that stood still counts a single tick for that time: what its peers have sent meanwhile is
// heard before anybody is given up.
func (n *Node) tick() {
	n.joinGroup()
	if !n.peers.several || n.now < n.peers.tickAt {
		return
	}
	n.peers.tickAt = n.now + n.cfg.Tick
	leads := n.rn.BasicStatus().RaftState == raft.StateLeader
	n.members.lag.Record(n.now, n.log.last, n.detector.QuorumTime(n.now))
	if leads {
		n.watchProgress()
	}
	n.tickElections()
	if leads { // it may need the one that is behind to log its first entry
		n.tellBehind()
	}
}

// send encodes a message for a peer, so that members share no memory.
func (n *Node) send(m *raftpb.Message) {
	n.trimProbe(m)
	data, err := proto.Marshal(m)
	if err != nil {
		n.fail(fmt.Errorf("replica: %w", err))
		return
	}
	n.post(PeerFrame{To: m.GetTo(), Bulk: isBulk(m)}, &dlmv1.PeerMessage{Raft: data, Committed: n.commitHint(m), History: n.history(m)})
}

func (n *Node) tell(to uint64, m *dlmv1.PeerMessage) { n.tellAt("", to, m) }

// tellAt sends a message to a member whose address this one may know only from the leader.
func (n *Node) tellAt(address string, to uint64, m *dlmv1.PeerMessage) {
	n.post(PeerFrame{To: to, Address: address}, m)
}

// post completes a frame with its message, and queues it for the next Flush.
func (n *Node) post(f PeerFrame, m *dlmv1.PeerMessage) {
	m.Start = n.members.starts.own
	data, err := m.MarshalVT()
	if err != nil {
		n.fail(fmt.Errorf("replica: %w", err))
		return
	}
	f.Data, f.Bulk = data, f.Bulk || len(data) > MaxControlBytes
	n.peers.out = append(n.peers.out, f)
}

// ReceivePeer takes a message that arrived from another member.
func (n *Node) ReceivePeer(now time.Duration, from uint64, data []byte) {
	n.observeClock(now)
	m := &dlmv1.PeerMessage{}
	if n.err != nil || from == n.cfg.MemberID || m.UnmarshalVT(data) != nil {
		return
	}
	if m.GetRemoved() != nil && n.wasMember(from) {
		return // two that were removed would tell each other so for ever
	}
	if n.formerMember(from) || n.rolledBack(from, m.GetStart()) || n.refuses(from, m.GetStart()) {
		return
	}
	switch {
	case len(m.GetRaft()) > 0:
		n.receiveRaft(from, m.GetRaft(), m.GetHistory())
		n.learnCommit(from, m.GetCommitted())
	case m.GetPing() != 0:
		n.answerPing(from, m.GetPing())
	case m.GetPong() != nil:
		n.detector.Pong(now, from, n.detector.Origin()+time.Duration(m.GetPong().GetPing()), time.Duration(m.GetPong().GetSyncNanos()))
	case m.GetProbe() != nil:
		n.forwardProbe(m.GetProbe())
	case m.GetBehind() != nil:
		n.behind(from, m.GetBehind())
	case m.GetPull() != nil:
		n.serve(from, m.GetPull())
	case m.GetPiece() != nil:
		n.download.Piece(n.now, from, m.GetPiece())
		if w := n.files.repairs.Piece(from, m.GetPiece()); w != nil {
			n.files.jobs = append(n.files.jobs, repairJob{w})
		}
	case m.GetJoin() != nil:
		n.letIn(from, startOf(from, m))
	case m.GetReport() != nil:
		n.reported(from, m.GetReport())
	case m.GetSucceed():
		n.expectLead(from)
	case m.GetRemoved() != nil:
		n.wasRemoved(from, m.GetRemoved())
	case m.GetStale() != nil:
		n.isStale(m.GetStale())
	}
}

// receiveRaft drops what is no message of that member to this one. Raft itself drops what is late, or of somebody whom it does not know.
func (n *Node) receiveRaft(from uint64, data []byte, h *dlmv1.PeerHistory) {
	m := &raftpb.Message{}
	if proto.Unmarshal(data, m) != nil || m.GetFrom() != from || m.GetTo() != n.cfg.MemberID {
		return
	}
	if commit := m.GetCommit(); m.GetType() == raftpb.MessageType_MsgHeartbeat && commit > n.log.last {
		n.fail(fmt.Errorf("%w (member %x knows that this server had the log up to index %d, but the log ends at %d)", ErrRolledBack, from, commit, n.log.last))
		return
	}
	if !n.counts(m, h) {
		return
	}
	n.stepPeer(m)
	if n.detector.Heard(n.now, from, m.GetTerm(), kindOf(m)) && n.Leader() == from {
		n.forgetLeader()
	}
}

// Grouped says whether there are other members, or were some a moment ago.
func (n *Node) Grouped() bool { return n.peers.several }

// Leader is the member that this one takes for the leader, 0 if it knows none.
func (n *Node) Leader() uint64 { return n.rn.BasicStatus().Lead }
