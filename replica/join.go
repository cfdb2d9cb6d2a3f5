package replica

import (
	"time"

	dlmv1 "dlm/api/dlm/v1"
	"dlm/core"
	"dlm/wal"
)

// joinEvery is how often a server repeats its request to join.
const joinEvery = 300 * time.Millisecond

// BlankSnapshot returns the initial state of a server that joins a cluster. It has no voters, so
// the server never campaigns. Its index is 0, which precedes every leader's log, so the server
// begins by downloading a snapshot.
func BlankSnapshot(cluster [16]byte) (wal.Snapshot, error) {
	c, err := core.New(core.Config{ClusterID: cluster})
	if err != nil {
		return wal.Snapshot{}, err
	}
	return wal.Snapshot{Data: c.Snapshot()}, nil
}

// askToJoin repeats this server's request to join until it is a member.
func (n *Node) askToJoin() {
	if n.cfg.Join == nil || n.now < n.members.nextJoinAt || isMember(n.members.conf, n.cfg.MemberID) {
		return
	}
	n.members.nextJoinAt = n.now + joinEvery
	n.sendTo(0, &dlmv1.PeerMessage{Join: &dlmv1.PeerJoin{Member: n.cfg.Join}})
}

// handleJoin handles a request to join. The leader records it for proposeMembershipChange, and a
// follower forwards it to the leader.
func (n *Node) handleJoin(from uint64, m *dlmv1.Member) {
	id, leader := m.GetId(), n.Leader()
	direct := id == from
	switch {
	case n.leading:
		if !direct && !isMember(n.members.conf, from) {
			return // only members forward requests
		}
		// The ID of a removed member is never used again.
		if !isMember(n.members.conf, id) && !n.isRemoved(id) {
			n.members.joining[id] = m
		}
	case direct && leader != 0 && leader != n.cfg.MemberID:
		if n.members.incarnations.newest[leader] == 0 {
			m.Start = 0 // the leader may run a release without incarnations, and would log the field
		}
		n.sendTo(leader, &dlmv1.PeerMessage{Join: &dlmv1.PeerJoin{Member: m}})
	}
}
