package replica

import (
	"fmt"
	"math"

	"go.etcd.io/raft/v3"
	"go.etcd.io/raft/v3/raftpb"

	dlmv1 "dlm/api/dlm/v1"
	"dlm/replica/internal/rollback"
)

// When a quorum restarts from older copies, the cluster loses committed entries. Package rollback
// keeps the tokens unique. A member that still has such entries must not count either: Raft would
// take its commit index for a copy of the leader's log.
//
//	members 1 and 2, older copies    1 2 3 4' 5'      elect a leader and go on
//	member 3, a newer copy           1 2 3 4 5 6 7    acknowledges 7, and has neither 4' nor 5'

// rollbackSide is what the node knows about possible rollbacks.
type rollbackSide struct {
	recovered uint64 // the last index of the log that the node started with
	current   bool   // since its start, the node has applied a batch of a leader that it followed
	election  rollback.Election
	floor     uint64             // of tokens, while leading; 0 = none
	refused   map[uint64]refusal // by member
}

// refusal is a leader's decision to ignore a member for the rest of its term.
type refusal struct {
	term uint64
	lost uint64 // an index at which the member has proved to have a lost entry; 0 = no proof
}

// lostEntries ends a member that has committed entries which the cluster has lost.
type lostEntries struct{ index uint64 }

func (e lostEntries) Error() string {
	return fmt.Sprintf("replica: the other members were rolled back and have continued "+
		"without log entry %d, which this server has applied", e.index)
}

func (lostEntries) Unwrap() error { return ErrRolledBack }

// noteApplied is told of each batch. One from the node's own disk proves nothing about the present
// leader, even if it has that leader's term.
func (n *Node) noteApplied(e *raftpb.Entry) {
	if r := &n.rollback; !r.current && e.GetIndex() > r.recovered {
		st := n.rn.BasicStatus()
		r.current = st.Lead != raft.None && st.GetTerm() == e.GetTerm()
	}
}

// history returns what to attach to a Raft message; nil for most messages.
func (n *Node) history(m *raftpb.Message) *dlmv1.PeerHistory {
	switch m.GetType() {
	case raftpb.MessageType_MsgPreVoteResp, raftpb.MessageType_MsgVoteResp:
	case raftpb.MessageType_MsgAppResp:
		follows := n.rollback.current && n.term == m.GetTerm()
		if follows || n.term > m.GetTerm() { // a former leader may rightly lack later entries
			return nil
		}
	default:
		return nil
	}
	own := n.ownVote()
	return &dlmv1.PeerHistory{
		Index: n.core.Index(), Stamp: n.core.Now(), Restarted: own.Restarted, WallMillis: own.WallMillis,
	}
}

func (n *Node) ownVote() rollback.Vote {
	v := rollback.Vote{Voter: n.cfg.MemberID, Restarted: !n.rollback.current}
	if n.cfg.WallMillis != nil {
		v.WallMillis = n.cfg.WallMillis()
	}
	return v
}

// counts reports whether a Raft message may go to Raft. A vote or an acknowledgement must not, if
// its sender has committed what this member lacks.
func (n *Node) counts(m *raftpb.Message, h *dlmv1.PeerHistory) bool {
	switch m.GetType() {
	case raftpb.MessageType_MsgPreVoteResp:
		return m.GetReject() || !n.lacks(h)
	case raftpb.MessageType_MsgVoteResp:
		if m.GetReject() {
			return true
		}
		vote := rollback.Vote{Voter: m.GetFrom(), Restarted: h.GetRestarted(), WallMillis: h.GetWallMillis()}
		n.rollback.election.Add(m.GetTerm(), vote)
		return !n.lacks(h)
	case raftpb.MessageType_MsgAppResp:
		return n.countsAck(m, h)
	}
	return true
}

func (n *Node) countsAck(m *raftpb.Message, h *dlmv1.PeerHistory) bool {
	if m.GetTerm() != n.leaderTerm() {
		return true // Raft does not count it
	}
	r := refusal{term: m.GetTerm()}
	switch {
	case n.lacks(h):
		r.lost = h.GetIndex()
	case m.GetReject() || m.GetIndex() <= n.log.last:
		return true
	}
	if n.leading { // until it has committed an entry, a leader may be the one that is outdated
		n.rollback.refused[m.GetFrom()] = r
		n.warn(fmt.Errorf("member %x has committed log entries that this leader lacks, so the cluster was rolled back; "+
			"that member does not count until it is replaced", m.GetFrom()))
	}
	return false
}

// leaderTerm is the term in which this node is Raft's leader, or 0.
func (n *Node) leaderTerm() uint64 {
	if st := n.rn.BasicStatus(); st.RaftState == raft.StateLeader {
		return st.GetTerm()
	}
	return 0
}

// lacks reports whether the log lacks a batch that another member has applied. It compares stamps,
// because a cluster that was rolled back uses the same terms again.
func (n *Node) lacks(h *dlmv1.PeerHistory) bool {
	index := h.GetIndex()
	if stored, _ := n.storage.LastIndex(); index > stored { // MemoryStorage has no errors
		return index > n.log.last
	}
	entries, err := n.storage.Entries(index, index+1, math.MaxUint64)
	if err != nil {
		return false // it is compacted, so that member will be sent a snapshot
	}
	b, err := parseEntry(entries[0])
	return err == nil && b.GetStamp() != h.GetStamp()
}

// refuses reports whether this leader ignores a member, and tells it to stop if there is proof.
func (n *Node) refuses(from, start uint64) bool {
	r, refused := n.rollback.refused[from]
	if !refused || r.term != n.leaderTerm() {
		return false
	}
	if r.lost != 0 {
		n.tell(from, &dlmv1.PeerMessage{Stale: &dlmv1.PeerStale{Start: start, LostIndex: r.lost}})
	}
	return true
}

// chooseFloor is called when the node begins to lead.
func (n *Node) chooseFloor(term uint64) {
	r := &n.rollback
	r.refused = map[uint64]refusal{}
	if n.cfg.WallMillis == nil {
		return
	}
	r.election.Add(term, n.ownVote())
	r.floor = r.election.Floor(len(n.members.conf.GetVoters()))
	if last := n.core.LastToken(); r.floor != 0 && r.floor <= last {
		n.warn(fmt.Errorf("token %d is ahead of the wall clock, or a clock is wrong; "+
			"if the servers were started from older copies of their data, they will grant tokens again", last))
	}
}

func (n *Node) warn(err error) {
	if n.cfg.ObserveRollback != nil {
		n.cfg.ObserveRollback(err)
	}
}
