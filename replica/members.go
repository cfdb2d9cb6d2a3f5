package replica

import (
	"errors"
	"slices"
	"time"

	"go.etcd.io/raft/v3"
	"go.etcd.io/raft/v3/raftpb"

	dlmv1 "dlm/api/dlm/v1"
	"dlm/replica/internal/placement"
)

// ErrRemoved is wrapped by Effects.Err of a node that was removed from its cluster.
var ErrRemoved = errors.New("replica: this server was removed from its cluster")

// membership is what a node knows about the cluster's members. Raft's configuration has their IDs
// and roles. The member table, which is part of the lock table, has their names and addresses. One
// log entry changes both.
type membership struct {
	conf         *raftpb.ConfState // the applied configuration
	nextJoinAt   time.Duration     // when this server repeats its request to join
	reports      reports
	removal      removalState
	incarnations incarnations
	readiness    readiness

	// The remaining fields matter only on the leader.

	changeInFlight bool                     // a change has been proposed and is not applied yet
	nextCheckAt    time.Duration            // when to consider a change again; at most once a tick
	joining        map[uint64]*dlmv1.Member // servers that have asked to join
	leaving        map[uint64]bool          // members that an operator has asked to remove
	successors     map[uint64]uint64        // leaving member -> the member that takes its place
	addedAt        map[uint64]time.Duration // when this leader added each recent member
	resignUntil    time.Duration            // when an operator's request for another leader expires
	lag            placement.Lag
	monitor        placement.Monitor

	leaderTerm      uint64        // the last term in which this node led
	leaderSince     time.Duration // when it began to lead in that term
	leaderSinceTick uint64        // the same moment, in the failure detector's ticks
}

// Members returns Raft's configuration. The caller must not change it.
func (n *Node) Members() *raftpb.ConfState { return n.members.conf }

// isMember reports whether the configuration has the ID in any role.
func isMember(conf *raftpb.ConfState, id uint64) bool {
	return slices.Contains(conf.GetVoters(), id) || slices.Contains(conf.GetLearners(), id) ||
		slices.Contains(conf.GetVotersOutgoing(), id) || slices.Contains(conf.GetLearnersNext(), id)
}

// isJoint reports whether the configuration is a joint one, in which every decision needs a quorum
// of both the old and the new voters.
func isJoint(conf *raftpb.ConfState) bool { return len(conf.GetVotersOutgoing()) > 0 }

// isSoleVoter reports whether the member is the only voter, so that its own disk is a quorum.
func isSoleVoter(conf *raftpb.ConfState, id uint64) bool {
	return slices.Equal(conf.GetVoters(), []uint64{id}) && !isJoint(conf)
}

// setConf records Raft's configuration, at startup and after each change.
func (n *Node) setConf(conf *raftpb.ConfState) {
	m := &n.members
	m.conf = conf
	n.detector.SetVoters(conf.GetVoters(), conf.GetVotersOutgoing())
	if n.isRemoved(n.cfg.MemberID) { // a removed member may have been restarted
		m.removal.removed = true
	}
	hasPeers := !isSoleVoter(conf, n.cfg.MemberID) || len(conf.GetLearners()) > 0
	if hasPeers && !n.hasPeers {
		n.peers.tickAt = n.now + n.cfg.Tick
		m.lag = placement.Lag{Due: n.log.last}
	}
	n.hasPeers = hasPeers
}

// applyConfChange applies Raft's part of a membership change. The member table follows when the
// entry's batch is applied.
func (n *Node) applyConfChange(e *raftpb.Entry) {
	change, err := confChangeOf(e)
	if err != nil {
		n.fail(err)
		return
	}
	m := &n.members
	wasMember := isMember(m.conf, n.cfg.MemberID)
	wasLeader := n.rn.BasicStatus().RaftState == raft.StateLeader
	n.setConf(n.rn.ApplyConfChange(change))
	m.changeInFlight = false
	n.pruneMemberState()

	m.removal.lastChange = e.GetIndex()
	if wasMember && !isMember(m.conf, n.cfg.MemberID) {
		m.removal.removed = true
	}
	if m.removal.removed && wasLeader {
		// This is rare, because a leader transfers leadership before it is removed. It stops
		// serving clients, but Raft may still tell the others that the change is committed.
		n.stopLeading()
	}
}

// pruneMemberState drops the requests that a change has fulfilled, and the state of former members.
func (n *Node) pruneMemberState() {
	m := &n.members
	for _, id := range sortedKeys(m.joining) {
		if isMember(m.conf, id) {
			if n.cfg.ObserveJoin != nil {
				n.cfg.ObserveJoin(m.joining[id])
			}
			delete(m.joining, id)
			m.addedAt[id] = n.now
		}
	}
	for _, id := range sortedKeys(m.leaving) {
		if !isMember(m.conf, id) {
			delete(m.leaving, id)
			delete(m.successors, id)
		}
	}
	for _, id := range sortedKeys(m.addedAt) {
		if n.now > m.addedAt[id]+reportGrace {
			delete(m.addedAt, id)
		}
	}
	for _, id := range sortedKeys(m.reports.received) {
		if !isMember(m.conf, id) {
			delete(m.reports.received, id)
		}
	}
	// Other non-members keep their incarnations: an entry that is not applied yet may add them.
	for _, id := range sortedKeys(m.incarnations.newest) {
		if n.isRemoved(id) {
			delete(m.incarnations.newest, id)
		}
	}
}
