package replica

import (
	"bytes"
	"slices"
	"time"

	"google.golang.org/protobuf/proto"

	dlmv1 "dlm/api/dlm/v1"
)

// A removed member cannot stop at once. A voter that has the entry which completes the removal, but
// does not know that it is committed, still needs votes from the old configuration. So the removed
// member keeps running and voting until a quorum of the new voters has confirmed its removal. A
// voter confirms it once its own disk records the change as committed.

// removalState is the state of that exchange, on both sides.
type removalState struct {
	removed     bool            // the applied log says that this node is no longer a member
	confirmedBy map[uint64]bool // the members that have confirmed this node's removal
	nextPollAt  time.Duration   // when this node asks again whether it is a member

	lastChange    uint64 // the index of the last applied membership change
	durableCommit uint64 // the commit index on disk
}

// learnerPollEvery is how often a learner asks whether it is still a member.
const learnerPollEvery = 3 * time.Second

// isRemoved reports whether the ID belongs to a former member.
func (n *Node) isRemoved(id uint64) bool {
	return !isMember(n.members.conf, id) && slices.Contains(n.core.Members().GetRemoved(), id)
}

// rejectRemoved reports whether to drop a message because its sender's removal is durable here. If
// so, it confirms the removal to the sender.
func (n *Node) rejectRemoved(from uint64) bool {
	state := &n.members.removal
	if !n.isRemoved(from) || state.lastChange > state.durableCommit {
		return false
	}
	cluster := n.core.ClusterID()
	r := &dlmv1.PeerRemoved{ClusterId: cluster[:], Member: from}
	for _, id := range n.members.conf.GetVoters() {
		r.Voters = append(r.Voters, n.roster().record(id))
	}
	n.sendTo(from, &dlmv1.PeerMessage{Removed: r})
	return true
}

// handleRemoved handles a confirmation of this node's removal. The node stops if a quorum of the
// voters has confirmed, and otherwise asks the remaining ones.
func (n *Node) handleRemoved(from uint64, r *dlmv1.PeerRemoved) {
	cluster, state := n.core.ClusterID(), &n.members.removal
	if !bytes.Equal(r.GetClusterId(), cluster[:]) {
		return
	}
	if r.GetMember() != 0 && r.GetMember() != n.cfg.MemberID {
		return // it is meant for a member that had this address before
	}
	if state.confirmedBy == nil {
		state.confirmedBy = map[uint64]bool{}
	}
	state.confirmedBy[from] = true
	confirmed := func(v *dlmv1.Member) bool { return state.confirmedBy[v.GetId()] }
	missing := slices.DeleteFunc(slices.Clone(r.GetVoters()), confirmed)
	if 2*len(missing) < len(r.GetVoters()) || len(missing) == 0 {
		n.fail(ErrRemoved)
		return
	}
	for _, v := range missing {
		n.sendToAddress(v.GetAddress(), v.GetId(), n.removalPoll())
	}
}

// pollRemoval asks the members whether this node is still one, if it is removed or is a learner.
// A voter that was removed while it was down finds out when it campaigns. A learner never
// campaigns, and would wait for ever. Learners are asked too, because they may have replaced all
// the voters that this node knows.
func (n *Node) pollRemoval() {
	state := &n.members.removal
	if !n.log.busy {
		state.durableCommit = n.log.written.GetCommit()
	}
	switch {
	case n.now < state.nextPollAt:
		return
	case state.removed:
		state.nextPollAt = n.now + joinEvery
	case slices.Contains(n.members.conf.GetLearners(), n.cfg.MemberID):
		state.nextPollAt = n.now + learnerPollEvery
	default:
		return
	}
	for _, id := range slices.Concat(n.members.conf.GetVoters(), n.members.conf.GetLearners()) {
		if id != n.cfg.MemberID {
			n.sendTo(id, n.removalPoll())
		}
	}
}

// removalPoll returns a request to join, which serves as the question. It has no effect if the
// sender is still a member, and rejectRemoved answers it if the sender was removed.
func (n *Node) removalPoll() *dlmv1.PeerMessage {
	self := proto.CloneOf(n.self())
	self.Start = 0 // the incarnation number travels outside the record (joiningMember)
	return &dlmv1.PeerMessage{Join: &dlmv1.PeerJoin{Member: self}}
}
