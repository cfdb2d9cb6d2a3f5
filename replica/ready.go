package replica

import (
	"slices"
	"time"

	"go.etcd.io/raft/v3"
)

// readyGrace is how long a ready member stays ready without a leader, or while it lags. It covers an
// election between distant members: if the leader's failure made the others unready, a load balancer
// would take the whole cluster out of service.
const readyGrace = 5 * time.Second

// readiness is what operators wait for before they stop the next member.
type readiness struct {
	ready    bool
	reported bool          // the value of ready in the last report to the leader
	joined   bool          // the member has been ready, so a later promotion does not make it unready
	until    time.Duration // the end of the grace period
	// settledAt is the leader's applied index when it reported that no promotion is pending for
	// this member; 0 = it has not.
	settledAt uint64
}

// Ready reports whether this member knows the leader, has caught up, and awaits no promotion. Once
// true, it stays true during an election, unless the member knows that no quorum is left.
func (n *Node) Ready() bool { return n.members.readiness.ready }

// updateReadiness runs in every Flush.
func (n *Node) updateReadiness() {
	r := &n.members.readiness
	switch {
	case n.members.removal.removed:
		r.ready = false
	case n.leading || n.CaughtUp() && (r.joined || n.roster().hasFinalRole(n.applied)):
		r.joined, r.ready, r.until = true, true, n.now+readyGrace
	case r.ready:
		r.ready = n.now < r.until && !n.lostQuorum()
	}
}

// hasFinalRole reports whether this member is a voter, or a learner that will stay one.
func (r roster) hasFinalRole(applied uint64) bool {
	conf, self := r.conf, r.self
	if slices.Contains(conf.GetVoters(), self) {
		return !isJoint(conf) || slices.Contains(conf.GetVotersOutgoing(), self)
	}
	if isJoint(conf) {
		return false // another learner may be taking the vote that is meant for this member
	}
	// A learner at a voter's address is that voter's replacement, and will be promoted.
	address := r.own.GetAddress()
	sameAddress := func(id uint64) bool { return r.record(id).GetAddress() == address }
	replaces := address != "" && slices.ContainsFunc(conf.GetVoters(), sameAddress)
	settledAt := r.readiness.settledAt
	return isMember(conf, self) && !replaces && settledAt != 0 && applied >= settledAt
}

// lostQuorum reports whether so many voters' processes have exited that no election can succeed.
func (n *Node) lostQuorum() bool {
	if n.rn.BasicStatus().Lead != raft.None {
		return false
	}
	voters, lost := n.members.conf.GetVoters(), 0
	for _, id := range voters {
		if n.detector.Exited(id) {
			lost++
		}
	}
	return len(voters)-lost <= len(voters)/2
}
