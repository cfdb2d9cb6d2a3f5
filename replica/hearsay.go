package replica

import (
	"fmt"
	"math"
	"slices"

	"go.etcd.io/raft/v3/raftpb"

	dlmv1 "dlm/api/dlm/v1"
)

// A change of the group counts for a member once it knows that the change is committed, and in raft only a leader tells it so. If the
// leader dies in between, the members disagree about who votes. They may then never elect another one:
//
//	member 1   log ends at 82, which makes it the only voter    does not know that 82 is committed: still needs a vote of 2 or 3
//	2 and 3    logs end at 83, which 1 sent and did not sync    know it: refuse the shorter log, and never stand themselves
//
// So a member that asks for a vote, or refuses one, names the last entry that it has applied. That entry is committed. A member whose log
// has the same term at that position has the same entries up to there, and may commit them without a leader.

// hearsay is what goes along with a message of raft's; nil for most.
func (n *Node) hearsay(m *raftpb.Message) *dlmv1.PeerCommitted {
	if kind := m.GetType(); kind == raftpb.MessageType_MsgPreVote || kind == raftpb.MessageType_MsgPreVoteResp && m.GetReject() {
		return &dlmv1.PeerCommitted{Index: n.applied, Term: n.term}
	}
	return nil
}

// learnCommit commits the log up to an entry that another member has applied, if nobody leads and that changes the group.
func (n *Node) learnCommit(from uint64, c *dlmv1.PeerCommitted) {
	if c == nil || n.err != nil {
		return
	}
	st := n.rn.BasicStatus()
	if st.Lead != 0 || c.GetIndex() <= st.GetCommit() {
		return
	}
	if term, err := n.storage.Term(c.GetIndex()); err != nil || term != c.GetTerm() {
		return
	}
	entries, err := n.storage.Entries(st.GetCommit()+1, c.GetIndex()+1, math.MaxUint64)
	if err != nil {
		n.fail(fmt.Errorf("replica: %w", err))
		return
	}
	if !slices.ContainsFunc(entries, func(e *raftpb.Entry) bool { return e.GetType() != raftpb.EntryType_EntryNormal }) {
		return // a candidate would give up its election for nothing
	}
	// Raft takes a commit only from a leader, so it is shown an empty append. It compares the term once more, also with entries that are
	// not on the disk yet. Its answer tells the sender that their logs agree up to there, which is true.
	_ = n.rn.Step(&raftpb.Message{
		Type: raftpb.MessageType_MsgApp.Enum(), From: new(from), To: new(n.cfg.MemberID), Term: new(st.GetTerm()),
		Index: new(c.GetIndex()), LogTerm: new(c.GetTerm()), Commit: new(c.GetIndex()),
	})
	n.forgetLeader()
}
