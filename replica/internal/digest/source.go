package digest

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
	MinIndex uint64   // the oldest snapshot that the leader's log continues
	Current  []uint64 // the followers that respond and have caught up, sorted
	Conf     *raftpb.ConfState
	Reported map[uint64]*dlmv1.PeerDigest // the hash in each follower's latest report
	Leaving  map[uint64]bool              // members that an operator has asked to remove
	Leading  bool                         // the leader has applied the first entry of its term
	Attempt  int                          // grows with each download timeout, to rotate the sources
}

// Source is the member from which one that is behind may pull a snapshot of that position or a later one; 0 = none yet. It is one that most voters
// have agreed on: if there is none all are to take one. `any` says that the leader's has to do, as nobody could agree:
//
//	only one member votes
//	most voters are away, so nothing can be logged before the one that is behind is back; it votes too
//	the members are of versions that hash in different ways
//	an operator wants the others out whose tables differ from this one's
func (d *Tracker) Source(q Query) (from uint64, any bool) {
	voters := q.Conf.GetVoters()
	there, formats, most := 0, map[uint64]int{}, 0
	for _, id := range voters {
		if id != d.self && !slices.Contains(q.Current, id) {
			continue
		}
		there++
		f := q.Reported[id].GetFormat()
		if id == d.self || f == 0 { // it has not reported yet
			f = core.HashFormat
		}
		formats[f]++
		most = max(most, formats[f])
	}
	few := 2*there <= len(voters)
	if len(voters) == 1 || few && slices.Contains(voters, q.Behind) || !few && 2*most <= len(voters) || d.awaited(q) || d.trusted(q) {
		return d.self, true
	}
	for _, a := range slices.Backward(d.agreed) {
		var have []uint64
		for _, id := range append(slices.Clone(q.Current), d.self) {
			if a.GetIndex() >= q.MinIndex && same(a, d.digestOf(id, a.GetIndex())) && d.newestDigest(q, id).GetIndex() == a.GetIndex() {
				have = append(have, id)
			}
		}
		if len(have) > 0 {
			// A follower spares the leader the work. If it does not answer the next one is asked, and then the leader.
			return have[q.Attempt%len(have)], false
		}
	}
	return 0, false
}

// awaited says whether the group changes, and too few of the voters from before it are there without one that is behind.
func (d *Tracker) awaited(q Query) bool {
	before, there := q.Conf.GetVotersOutgoing(), 0
	for _, id := range before {
		if id == d.self || slices.Contains(q.Current, id) {
			there++
		}
	}
	return 2*there <= len(before) && slices.Contains(before, q.Behind)
}

// trusted says whether members differ from this one, and an operator wants all of them out.
func (d *Tracker) trusted(q Query) bool {
	if !q.Leading {
		return false
	}
	index, who := d.dispute(q.Conf)
	own := d.own.at(index)
	maps.DeleteFunc(who, func(id uint64, _ bool) bool { return same(own, d.digestOf(id, index)) || q.Leaving[id] })
	return own != nil && len(who) == 0
}

// newestDigest is the hash that a member has now. After a restart it has none, whatever it reported
// before, and withholds its snapshot.
func (d *Tracker) newestDigest(q Query, id uint64) *dlmv1.PeerDigest {
	if id == d.self {
		return d.own.newest()
	}
	return q.Reported[id]
}
