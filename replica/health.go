package replica

import (
	"time"

	"go.etcd.io/raft/v3"
	"go.etcd.io/raft/v3/tracker"

	"dlm/replica/internal/placement"
)

// This file builds the leader's view of the members' health, from which package placement decides who
// votes and who leads.

// restartGrace is how long a silent member is still expected to return. A restart takes less.
const restartGrace = 10 * time.Second

// reportGrace is how long a member's report stays current. It is also the time that a member has
// for its first report, after it was added or after an election.
const reportGrace = 2 * reportEvery

// placementView describes the cluster as the leader sees it now.
func (n *Node) placementView() *placement.View {
	m, st := &n.members, n.rn.BasicStatus()
	v := &placement.View{
		Self:         n.cfg.MemberID,
		Voters:       m.conf.GetVoters(),
		Learners:     m.conf.GetLearners(),
		Outgoing:     m.conf.GetVotersOutgoing(),
		Peers:        map[uint64]placement.Peer{},
		Healthy:      map[uint64]bool{},
		CatchingUp:   map[uint64]bool{},
		SilentTicks:  map[uint64]uint64{},
		Away:         map[uint64]bool{},
		Service:      m.monitor.Service(st.GetTerm()),
		Joining:      sortedKeys(m.joining),
		Leaving:      m.leaving,
		Resigning:    n.now < m.resignUntil,
		Transferring: st.LeadTransferee != 0,
		Early:        n.now < m.leaderSince+reportGrace,
	}
	n.rn.WithProgress(func(id uint64, _ raft.ProgressType, pr tracker.Progress) {
		healthy := n.isHealthy(id, pr)
		v.Healthy[id] = healthy
		v.CatchingUp[id] = pr.IsLearner && !healthy && (v.Early || n.seemsAlive(id))
		v.Peers[id] = n.describePeer(id, pr)

		v.SilentTicks[id] = placement.Unheard
		if ticks, heard := n.detector.SilentTicks(id, m.leaderSinceTick); heard {
			v.SilentTicks[id] = ticks
		}
		// Silence counts only from this leader's election.
		silentTicks := min(v.SilentTicks[id], n.detector.Ticks()-m.leaderSinceTick)
		if !healthy && time.Duration(silentTicks)*n.cfg.Tick < restartGrace {
			v.Away[id] = true
		}
	})
	for _, member := range n.core.Members().GetMembers() {
		v.Members = append(v.Members, placement.Member{
			ID: member.GetId(), Name: member.GetName(), Address: member.GetAddress(),
		})
	}
	v.Replaced = v.Replacements()
	return v
}

// isHealthy is the one definition of a healthy member: it responds, and has caught up with the log.
func (n *Node) isHealthy(id uint64, pr tracker.Progress) bool {
	if id == n.cfg.MemberID {
		return true
	}
	// A member that has acknowledged nothing may have no state at all.
	caughtUp := pr.State == tracker.StateReplicate && pr.Match >= max(n.members.lag.Due, 1)
	return caughtUp && n.detector.Healthy(id)
}

// seemsAlive reports whether a member responds, has reported recently, or has only just been added.
func (n *Node) seemsAlive(id uint64) bool {
	_, reported := n.currentReport(id)
	addedAt, added := n.members.addedAt[id]
	return n.detector.Healthy(id) || reported || added && n.now < addedAt+reportGrace
}

// currentReport returns a member's last report, and whether it is recent enough to rely on.
func (n *Node) currentReport(id uint64) (r report, current bool) {
	r, received := n.members.reports.received[id]
	return r, received && n.now < r.at+reportGrace
}

// describePeer returns the leader's measurements of a member's link, log and disk.
func (n *Node) describePeer(id uint64, pr tracker.Progress) placement.Peer {
	peer := placement.Peer{Responds: n.detector.Healthy(id), Match: pr.Match}
	peer.RoundTrip, peer.Wait = n.detector.RoundTrip(id), n.detector.Wait(id)
	if id == n.cfg.MemberID {
		peer.Disk = placement.Disk{Level: uint64(n.space.Status().Level), Sync: n.log.syncTime(n.now)}
	} else if r, current := n.currentReport(id); current {
		peer.Disk = placement.Disk{Level: r.GetDiskLevel(), Sync: time.Duration(r.GetSyncNanos())}
		peer.Cooldown = time.Duration(r.GetCooldownNanos())
	}
	return peer
}
