package replica

import (
	"math"
	"slices"

	"go.etcd.io/raft/v3/raftpb"

	dlmv1 "dlm/api/dlm/v1"
)

// Describe returns what package admission needs to know about this member. It includes committed
// membership changes that are not applied yet, so it is already correct before the first Flush.
func (n *Node) Describe() *dlmv1.PeerHello {
	cluster, conf := n.core.ClusterID(), n.members.conf
	stored, _ := n.storage.LastIndex() // MemoryStorage has no errors
	// Any snapshot after the initial one sets Used, as it would on a server that starts from a copy of
	// this directory.
	h := &dlmv1.PeerHello{
		ClusterId: cluster[:], Member: n.cfg.MemberID, Members: n.core.Members(),
		Applied: max(n.applied, min(n.rn.BasicStatus().GetCommit(), stored)), LastIndex: n.log.last,
		Used: n.used || n.snap.index > 1, Leader: n.Leader(), Quorum: n.leading && n.hearsQuorum(),
	}
	voters, outgoing := slices.Clone(conf.GetVoters()), conf.GetVotersOutgoing()
	var unapplied []*raftpb.Entry
	if h.Applied > n.applied {
		unapplied, _ = n.storage.Entries(n.applied+1, h.Applied+1, math.MaxUint64) // only applied entries are compacted
	}
	for _, e := range unapplied {
		if !isConfChange(e) {
			continue
		}
		change, err := confChangeOf(e)
		if err != nil {
			break // applying it will stop the node
		}
		outgoing = nil
		if _, joint := change.EnterJoint(); joint {
			outgoing = slices.Clone(voters)
		}
		for _, c := range change.GetChanges() {
			voters = slices.DeleteFunc(voters, func(id uint64) bool { return id == c.GetNodeId() })
			if c.GetType() == raftpb.ConfChangeType_ConfChangeAddNode {
				voters = append(voters, c.GetNodeId())
			}
		}
		if b, _ := parseEntry(e); b.GetMembers() != nil {
			h.Members = b.GetMembers()
		}
	}
	h.Voters = slices.Compact(slices.Sorted(slices.Values(slices.Concat(voters, outgoing))))
	return h
}

// hearsQuorum reports whether a quorum has answered within the election timeout.
func (n *Node) hearsQuorum() bool {
	heard := func(voters []uint64) bool {
		count := 0
		for _, id := range voters {
			if id == n.cfg.MemberID || n.detector.Healthy(id) {
				count++
			}
		}
		return len(voters) == 0 || count > len(voters)/2
	}
	return heard(n.members.conf.GetVoters()) && heard(n.members.conf.GetVotersOutgoing())
}
