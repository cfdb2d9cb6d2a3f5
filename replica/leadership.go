package replica

import (
	"fmt"

	"go.etcd.io/raft/v3"

	dlmv1 "dlm/api/dlm/v1"
)

// Leading reports whether the node serves clients: it is Raft's leader, and has applied the empty
// entry that begins its term.
func (n *Node) Leading() bool { return n.leading }

// Leader returns the member that this one believes to be the leader, or 0 if it knows none.
func (n *Node) Leader() uint64 { return n.rn.BasicStatus().Lead }

// campaignIfSoleVoter elects the only voter without waiting for a timeout, because no other member
// can be the leader. Raft ignores this while a committed membership change is not applied yet.
func (n *Node) campaignIfSoleVoter() {
	if n.leading || n.err != nil || !isSoleVoter(n.members.conf, n.cfg.MemberID) {
		return
	}
	if n.rn.BasicStatus().RaftState != raft.StateFollower {
		return // its election is in progress
	}
	if err := n.rn.Campaign(); err != nil {
		n.fail(fmt.Errorf("replica: %w", err))
	}
	n.processReady()
}

// startLeading begins to serve clients. It is called when the empty entry of the node's own term
// has been applied. Every entry that an earlier leader acknowledged precedes that one, so the lock
// table now has every session, hold and deadline that a client was told of.
func (n *Node) startLeading(term uint64) {
	n.leading = true
	n.initWriteVersion()
	n.rollback.Lead(n.now, term)
	n.front.Lead(n.now)

	// Resume cluster time from the last applied stamp. Deadlines are in cluster time, so each lease
	// continues with the time that it had left at that stamp (clock.go). A new cluster begins at 1,
	// because 0 means "no stamp".
	n.clock = clusterClock{stamp: max(n.core.Now(), 1), at: n.now}
}

// noteLeaderTerm records when a new term of leadership began, so that the members get time to
// report before they are judged. It also drops a request to resign that was meant for an earlier
// term.
func (n *Node) noteLeaderTerm() {
	m := &n.members
	if !n.leading || m.leaderTerm == n.appliedTerm {
		return
	}
	m.leaderTerm = n.appliedTerm
	m.leaderSince, m.leaderSinceTick = n.now, n.detector.Ticks()
	m.resignUntil = 0
}

// stopLeading stops serving clients, and refuses all pending requests. Those that were proposed may
// still be committed. A client finds out by retrying at the new leader with the same sequence.
func (n *Node) stopLeading() {
	if !n.leading {
		return
	}
	n.leading = false
	if n.handover.LeadershipEnded(n.now, n.front.Streams()) {
		n.front.Mute(true)
	}
	n.proposed = proposals{}
	n.members.changeInFlight = false
	// The operator repeats a removal at the new leader. Two members that each remembered their own
	// removal would transfer leadership to each other for ever.
	clear(n.members.leaving)
	clear(n.members.successors)
	n.front.RefuseAll(dlmv1.Reason_REASON_NOT_LEADER, "this server is no longer the leader")
}

// transferring reports whether this leader is transferring leadership.
func (n *Node) transferring() bool { return n.rn.BasicStatus().LeadTransferee != 0 }

// transferLeader starts a leadership transfer. It does nothing without a successor (0), or while
// another transfer is in progress.
func (n *Node) transferLeader(to uint64) {
	if to == 0 || n.transferring() {
		return
	}
	// Log the time first, so that the successor resumes from it. Raft lets the successor campaign
	// only when it has that entry, so there is no need to wait for this leader's disk.
	if n.transferNeedsStamp() {
		n.proposeStamp()
	}
	n.clock.offered = true
	n.rn.TransferLeader(to)
	n.processReady()
}

// transferNeedsStamp reports whether the leader should log the cluster time before a transfer, because
// the successor would otherwise resume from too old a stamp. A stalled leader does so only at its first
// attempt. Its followers may be receiving entries but neither heartbeats nor the request to campaign,
// and an entry at every attempt would then keep them from electing another leader.
func (n *Node) transferNeedsStamp() bool {
	if n.clock.offered && n.applied < n.log.last {
		return false
	}
	_, deadlines := n.core.NextDeadline()
	return deadlines && n.now >= n.clock.at+maxUnloggedAtTransfer
}
