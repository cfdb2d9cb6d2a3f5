package replica

import (
	"fmt"
	"math"
	"slices"

	"go.etcd.io/raft/v3/raftpb"

	dlmv1 "dlm/api/dlm/v1"
)

// A membership change takes effect on a member once it knows that the change is committed, and in
// Raft only a leader tells it so. If the leader dies in between, the members disagree about who
// votes, and may never elect another leader:
//
//	member 1    Its log ends at 82, which makes it the only voter. It does not know that 82 is
//	            committed, so it needs a vote from 2 or 3.
//	2 and 3     Their logs end at 83, which 1 sent but did not sync. They reject its shorter log.
//	            They know that 82 is committed, so they never campaign.
//
// So pre-vote requests and rejections carry the sender's last applied entry, which is committed. A
// member whose log has the same term at that index has the same entries up to it, and may commit
// them without a leader.

// commitHint returns the committed index and term to attach to a Raft message; nil for most messages.
func (n *Node) commitHint(m *raftpb.Message) *dlmv1.PeerCommitted {
	rejection := m.GetType() == raftpb.MessageType_MsgPreVoteResp && m.GetReject()
	if rejection || m.GetType() == raftpb.MessageType_MsgPreVote {
		return &dlmv1.PeerCommitted{Index: n.applied, Term: n.appliedTerm}
	}
	return nil
}

// learnCommit commits the log up to an entry that another member has applied, if there is no leader
// and the entries include a membership change.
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
	if !slices.ContainsFunc(entries, isConfChange) {
		return // a candidate would abort its election for nothing
	}
	// Raft accepts a commit index only from a leader, so simulate an empty append. Raft checks the
	// term again, also against entries that are not on disk yet. Its response tells the sender that
	// the logs match up to that index, which is true.
	_ = n.rn.Step(&raftpb.Message{
		Type: raftpb.MessageType_MsgApp.Enum(), From: new(from), To: new(n.cfg.MemberID), Term: new(st.GetTerm()),
		Index: new(c.GetIndex()), LogTerm: new(c.GetTerm()), Commit: new(c.GetIndex()),
	})
	n.forgetLeader()
}
