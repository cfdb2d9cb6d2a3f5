package replica

import (
	"fmt"
	"time"

	"go.etcd.io/raft/v3"
	"go.etcd.io/raft/v3/raftpb"
	"google.golang.org/protobuf/proto"

	dlmv1 "dlm/api/dlm/v1"
	"dlm/internal/memberid"
)

// peerState is the state of the communication with the other members.
type peerState struct {
	out    []PeerFrame    // for the next Flush
	tickAt time.Duration  // when the next tick is due
	early  []earlyPreVote // at most one from each member

	preVotes   []*raftpb.Message // granted to this member; see countPreVotes
	bulkWindow int               // limit on the bytes of large requests in flight
}

// PeerFrame is an encoded PeerMessage for another member. It may be lost, duplicated or delayed.
type PeerFrame struct {
	To      uint64 // 0 = all servers that this one was told to join
	Data    []byte
	Address string // the recipient's, in case the caller does not know it; usually empty
	// Bulk frames must not delay the others. The order within each of the two kinds must be kept.
	Bulk bool
}

// tick advances Raft's timers if a tick is due. A pause of the process counts as a single tick, so
// the node reads the messages that arrived meanwhile before it suspects any member.
func (n *Node) tick() {
	if !n.hasPeers || n.now < n.peers.tickAt {
		return
	}
	n.detector.TickDelayed(n.now, n.now-n.peers.tickAt, n.members.conf.GetLearners())
	n.peers.tickAt = n.now + n.cfg.Tick
	leads := n.rn.BasicStatus().RaftState == raft.StateLeader
	n.members.lag.Record(n.now, n.log.last, n.detector.QuorumTime(n.now))
	if leads {
		n.watchProgress()
	}
	n.tickElections()
	if leads { // even before n.leading: its first commit may need the lagging member
		n.notifyBehind()
	}
}

// sendRaft sends a Raft message. It encodes the message at once, so that members share no memory.
func (n *Node) sendRaft(m *raftpb.Message) {
	n.trimProbe(m)
	data, err := proto.Marshal(m)
	if err != nil {
		n.fail(fmt.Errorf("replica: %w", err))
		return
	}
	message := &dlmv1.PeerMessage{Raft: data, Committed: n.commitHint(m), History: n.rollback.History(m)}
	n.queueFrame(PeerFrame{To: m.GetTo(), Bulk: isBulk(m)}, message)
}

func (n *Node) sendTo(to uint64, m *dlmv1.PeerMessage) { n.sendToAddress("", to, m) }

// sendToAddress sends a message to a member that may be missing from this node's member table.
func (n *Node) sendToAddress(address string, to uint64, m *dlmv1.PeerMessage) {
	n.queueFrame(PeerFrame{To: to, Address: address}, m)
}

// queueFrame encodes a message into a frame, and queues the frame for the next Flush.
func (n *Node) queueFrame(f PeerFrame, m *dlmv1.PeerMessage) {
	m.Start = n.members.incarnations.own
	data, err := m.MarshalVT()
	if err != nil {
		n.fail(fmt.Errorf("replica: %w", err))
		return
	}
	f.Data, f.Bulk = data, f.Bulk || len(data) > MaxControlBytes
	n.peers.out = append(n.peers.out, f)
}

// ReceivePeer handles a message from another member.
func (n *Node) ReceivePeer(now time.Duration, from uint64, data []byte) {
	n.observeClock(now)
	m := &dlmv1.PeerMessage{}
	if n.err != nil || from == n.cfg.MemberID || m.UnmarshalVT(data) != nil {
		return
	}
	if m.GetRemoved() != nil && n.isRemoved(from) {
		return // two removed members would confirm each other's removal for ever
	}
	if n.rejectRemoved(from) || n.rejectRolledBack(from, m.GetStart()) || n.rejectExcluded(from, m.GetStart()) {
		return
	}
	switch {
	case len(m.GetRaft()) > 0:
		n.receiveRaft(from, m.GetRaft(), m.GetHistory())
		n.learnCommit(from, m.GetCommitted())
	case m.GetPing() != 0:
		n.detector.Pinged(from)
		n.answerPing(from, m.GetPing())
	case m.GetPong() != nil:
		sentAt := n.detector.Origin() + time.Duration(m.GetPong().GetPing())
		n.detector.Pong(now, from, sentAt, time.Duration(m.GetPong().GetSyncNanos()))
		n.detector.LogIdle(now, from, sentAt, m.GetPong().GetLogIdle())
		n.detector.Delayed(from, time.Duration(m.GetPong().GetDelayNanos()))
		n.detector.SetWait(from, time.Duration(m.GetPong().GetWaitNanos()))
		if from == n.detector.Leader() {
			n.reservation.size = int(m.GetPong().GetConnections())
		}
	case m.GetProbe() != nil:
		n.probes.Receive(n.now, m.GetProbe(), n.mayCampaign())
	case m.GetBehind() != nil:
		n.handleBehind(from, m.GetBehind())
	case m.GetPull() != nil:
		n.handlePull(from, m.GetPull())
	case m.GetPiece() != nil:
		n.download.Piece(n.now, from, m.GetPiece())
		n.files.ReceivePiece(from, m.GetPiece())
	case m.GetJoin() != nil:
		n.handleJoin(from, joiningMember(from, m))
	case m.GetReport() != nil:
		n.handleReport(from, m.GetReport())
	case m.GetSucceed():
		n.succession.Named(n.now, from)
	case m.GetRemoved() != nil:
		n.handleRemoved(from, m.GetRemoved())
	case m.GetStale() != nil:
		n.handleStale(m.GetStale())
	}
}

// receiveRaft handles a Raft message, unless it names the wrong sender or recipient. Raft itself
// drops stale messages, and responses from unknown members.
func (n *Node) receiveRaft(from uint64, data []byte, h *dlmv1.PeerHistory) {
	m := &raftpb.Message{}
	if proto.Unmarshal(data, m) != nil || m.GetFrom() != from || m.GetTo() != n.cfg.MemberID {
		return
	}
	if commit := m.GetCommit(); m.GetType() == raftpb.MessageType_MsgHeartbeat && commit > n.log.last {
		// A heartbeat's commit index never exceeds what the recipient has acknowledged.
		n.fail(fmt.Errorf("%w (member %s knows that this server had the log up to index %d, but the log ends at %d)",
			ErrRolledBack, memberid.Format(from), commit, n.log.last))
		return
	}
	if !n.rollback.MayStep(m, h) {
		return
	}
	if n.log.full && m.GetType() == raftpb.MessageType_MsgApp {
		return // it would wait in memory for as long as the disk is full; the leader sends it again
	}
	n.stepPeer(m)
	if !n.detector.Heard(n.now, from, m.GetTerm(), kindOf(m)) {
		return
	}
	// The message is a late one from a leader that has exited or stepped down. It may lead again by now.
	if st := n.rn.BasicStatus(); st.Lead == from && st.GetTerm() == m.GetTerm() {
		n.forgetLeader()
	}
}

// Grouped reports whether the applied configuration has other members.
func (n *Node) Grouped() bool { return n.hasPeers }
