package replica

import (
	"slices"
	"time"

	dlmv1 "dlm/api/dlm/v1"
	"dlm/replica/internal/placement"
)

// Stalled returns for how long this member, as the elected leader, has been unable to commit.
// It is 0 until that has lasted for stall.After.
func (n *Node) Stalled() time.Duration {
	// A hung write without entries, such as the empty frame that follows an idle log's last batch,
	// blocks all proposals. In a cluster, a tick then adds an entry (watchProgress), but a single
	// server has no ticks.
	if n.leading && !n.hasPeers && n.log.busy {
		return n.stall.StalledBehind(n.now, n.log.startedAt)
	}
	return n.stall.Stalled(n.now)
}

// observeStall must follow everything that applies or proposes entries, before a read is served.
func (n *Node) observeStall() {
	elected := n.leading || n.Leader() == n.cfg.MemberID
	n.stall.Observe(n.now, n.applied, elected && n.applied < n.log.last)
}

// markStall records in the list of members how long the leader has been unable to commit, and which
// voters it is waiting for.
func (n *Node) markStall(members []*dlmv1.MemberInfo, v *placement.View) {
	length := n.Stalled()
	if length == 0 {
		return
	}
	awaited := n.applied + 1
	if !n.leading {
		awaited = n.log.last // entries of earlier terms commit only with the first of this term
	}
	voters := slices.Concat(v.Voters, v.Outgoing)
	for _, m := range members {
		id := m.GetMember().GetId()
		m.Lagging = slices.Contains(voters, id) && v.Peers[id].Match < awaited
		if m.GetLeads() {
			m.StalledNanos = uint64(length)
		}
	}
}
