package divergence

import (
	"maps"
	"slices"

	"go.etcd.io/raft/v3/raftpb"

	dlmv1 "dlm/api/dlm/v1"
	"dlm/core"
)

// Query describes a member that needs a snapshot, and the cluster as Raft's leader sees it.
type Query struct {
	Behind   uint64   // the member that needs the snapshot
	MinIndex uint64   // lowest snapshot index from which the leader's log can continue
	Current  []uint64 // the followers that respond and have caught up, sorted
	Conf     *raftpb.ConfState
	Reported map[uint64]*dlmv1.PeerDigest // the hash in each follower's latest report
	Leaving  map[uint64]bool              // members that an operator has asked to remove
	Leading  bool                         // the leader has applied the first entry of its term
	Attempt  int                          // grows with each download timeout, to rotate the sources
}

// Source returns the member from which q.Behind should download a snapshot: one whose hash a
// majority has. It returns 0 if there is none; the members must then take a new snapshot. If no
// agreement is possible, it returns the leader with unverified set. That is the case when:
//
//   - there is only one voter;
//   - nothing can be committed until q.Behind, a voter, has caught up;
//   - the members run versions with different hash formats; or
//   - an operator is removing all members whose hashes differ from the leader's.
func (t *Tracker) Source(q Query) (from uint64, unverified bool) {
	voters := q.Conf.GetVoters()
	present, formats, most := 0, map[uint64]int{}, 0
	for _, id := range voters {
		if id != t.self && !slices.Contains(q.Current, id) {
			continue
		}
		present++
		f := q.Reported[id].GetFormat()
		if id == t.self || f == 0 { // it has not reported yet
			f = core.HashFormat
		}
		formats[f]++
		most = max(most, formats[f])
	}
	noQuorum := 2*present <= len(voters)
	blocksCommits := noQuorum && slices.Contains(voters, q.Behind) || t.blocksJointConfig(q)
	mixedFormats := !noQuorum && 2*most <= len(voters)
	if len(voters) == 1 || blocksCommits || mixedFormats || t.othersLeaving(q) {
		return t.self, true
	}
	for _, a := range slices.Backward(t.agreed) {
		var sources []uint64
		for _, id := range append(slices.Clone(q.Current), t.self) {
			hasIt := same(a, t.digestOf(id, a.GetIndex())) && t.newestDigest(q, id).GetIndex() == a.GetIndex()
			if hasIt && a.GetIndex() >= q.MinIndex {
				sources = append(sources, id)
			}
		}
		if len(sources) > 0 {
			// Followers come first, to spare the leader. After a timeout the next source is tried.
			return sources[q.Attempt%len(sources)], false
		}
	}
	return 0, false
}

// blocksJointConfig reports whether the outgoing voters of a joint configuration lack a quorum
// without q.Behind.
func (t *Tracker) blocksJointConfig(q Query) bool {
	outgoing, present := q.Conf.GetVotersOutgoing(), 0
	for _, id := range outgoing {
		if id == t.self || slices.Contains(q.Current, id) {
			present++
		}
	}
	return 2*present <= len(outgoing) && slices.Contains(outgoing, q.Behind)
}

// othersLeaving reports whether there is a dispute, and all members that differ from this one are
// being removed.
func (t *Tracker) othersLeaving(q Query) bool {
	if !q.Leading {
		return false
	}
	index, members := t.dispute(q.Conf)
	own := t.own.at(index)
	maps.DeleteFunc(members, func(id uint64, _ bool) bool { return same(own, t.digestOf(id, index)) || q.Leaving[id] })
	return own != nil && len(members) == 0
}

// newestDigest returns a member's current hash. A member that has restarted has none, whatever it
// reported before, and refuses to send its snapshot.
func (t *Tracker) newestDigest(q Query, id uint64) *dlmv1.PeerDigest {
	if id == t.self {
		return t.own.newest()
	}
	return q.Reported[id]
}
