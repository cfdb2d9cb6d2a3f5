package replica

import (
	"slices"
	"time"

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
