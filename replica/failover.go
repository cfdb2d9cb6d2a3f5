package replica

import (
	"slices"
	"time"

	"go.etcd.io/raft/v3/raftpb"

	dlmv1 "dlm/api/dlm/v1"
	"dlm/replica/internal/failure"
)

// PeerLost says that the process of another member is gone: its end of a connection was closed, and so was the next one before it had
// greeted, or refused. The caller says nothing about a member that is only silent. If it is the leader, its successor is elected at once.
func (n *Node) PeerLost(now time.Duration, id uint64) {
	n.observeClock(now)
	if n.err != nil || !n.peers.several || id == n.cfg.MemberID {
		return
	}
	if n.detector.Lost(id) {
		n.suspectLeader()
	}
}

// suspectLeader treats the leader as failed.
func (n *Node) suspectLeader() {
	n.detector.Suspect(n.now, n.rn.BasicStatus().GetTerm())
	n.forgetLeader()
}

// campaign starts an election if it is this member's turn.
func (n *Node) campaign() {
	if n.stopped {
		n.detector.CancelCampaign()
	}
	voters := n.members.conf.GetVoters()
	if !n.detector.CampaignDue(n.now, voters) || !slices.Contains(voters, n.cfg.MemberID) || n.log.sick(n.now, failure.ElectionTicks*n.cfg.Tick) {
		return
	}
	if err := n.rn.Campaign(); err != nil {
		n.fail(err)
	}
	n.pump()
}

func (n *Node) forgetLeader() {
	_ = n.rn.ForgetLeader() // it cannot fail on a follower, and only followers have a leader to forget
}

// announcement is the membership that clients were last told of.
type announcement struct {
	table *dlmv1.Members
	conf  *raftpb.ConfState
}

// announceMembers sends clients the members' addresses after a membership change.
func (n *Node) announceMembers() {
	w := &n.announced
	if !n.peers.several || !n.leading || w.table == n.core.Members() && w.conf == n.members.conf {
		return
	}
	w.table, w.conf = n.core.Members(), n.members.conf
	n.greetAll(n.hello())
}

// greetAll sends a hello to all who have had one.
func (n *Node) greetAll(h *dlmv1.Hello) {
	for _, id := range sortedKeys(n.conns.live) {
		if c := n.conns.live[id]; !c.unary {
			n.conns.greet(c, h)
		}
	}
}

// addresses are those of the group's members, for clients: this one's, then the others' in the order in which they would take its place.
func (n *Node) addresses() []string {
	if !n.peers.several {
		return nil
	}
	at := map[uint64]string{}
	for _, m := range n.core.Members().GetMembers() {
		at[m.GetId()] = m.GetAddress()
	}
	if len(at) == 0 {
		return nil
	}
	all := []string{at[n.cfg.MemberID]}
	if next := n.peers.move.to; at[next] != "" {
		all = append(all, at[next])
	}
	for _, ids := range [][]uint64{n.members.conf.GetVoters(), n.members.conf.GetLearners()} {
		ids = slices.Clone(ids)
		slices.Sort(ids)
		for _, id := range ids {
			if id != n.cfg.MemberID && id != n.peers.move.to && at[id] != "" {
				all = append(all, at[id])
			}
		}
	}
	return all
}
