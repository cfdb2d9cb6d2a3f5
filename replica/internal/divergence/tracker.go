// Package divergence detects diverged lock tables. All members apply the same log, so their tables are
// equal unless memory or a disk has corrupted one. They hash their snapshots at the same log
// indexes, and a Tracker compares the hashes:
//
//	all members   Record their own hash, and report it to the leader
//	the leader    Heard, Compare: a majority of all voters has the same hash --> report it to all
//	a follower    HeardAgreed
//	all members   Agrees: the snapshot may become durable, and others may download it
//	              Check fails: the member must stop
//
// Without a majority no member stops, and Disputed names those that differ. Source chooses a
// verified snapshot for a member that is behind. The tracker sends nothing and takes no snapshot.
package divergence

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"slices"

	"go.etcd.io/raft/v3/raftpb"

	dlmv1 "dlm/api/dlm/v1"
	"dlm/core"
)

// ErrDiverged is wrapped by the error of Check.
var ErrDiverged = errors.New("replica: this server's lock table has diverged from the other members'")

// Tracker holds the latest hashes that one member knows. It is not safe for concurrent use.
type Tracker struct {
	self   uint64
	own    history
	heard  map[uint64]history // by member: the hashes reported to this leader
	agreed history            // the hashes that a majority has

	agreedLen int // the most hashes in agreed
}

// New returns the tracker of member self. frequency is how many times more often than usual the members
// may take snapshots. The tracker keeps that many times more of the majority's hashes, so that a
// lagging member still finds the one to compare with its own.
func New(self uint64, frequency int) *Tracker {
	return &Tracker{self: self, heard: map[uint64]history{}, agreedLen: frequency * historyLen}
}

// Record takes the hash of this member's snapshot at an index.
func (t *Tracker) Record(index, hash uint64) {
	// A snapshot that did not fit on disk is taken again, possibly at the same index. The first
	// attempt's hash says nothing about the second.
	t.own = slices.DeleteFunc(t.own, func(o *dlmv1.PeerDigest) bool { return o.GetIndex() == index })
	t.own.add(&dlmv1.PeerDigest{Index: index, Hash: hash, Format: core.HashFormat})
}

// Heard takes the hash that another member has reported to this leader.
func (t *Tracker) Heard(from uint64, hash *dlmv1.PeerDigest) {
	hashes := t.heard[from]
	hashes.add(hash)
	t.heard[from] = hashes
}

// HeardAgreed takes the leader's report of a hash that a majority has.
func (t *Tracker) HeardAgreed(hash *dlmv1.PeerDigest) { t.agreed.addUpTo(t.agreedLen, hash) }

// Agreed returns the newest hash that a majority has, or nil.
func (t *Tracker) Agreed() *dlmv1.PeerDigest { return t.agreed.newest() }

// Compare looks for a majority of all voters with the same hash at an index; only the leader calls
// it. If it has just found one, it returns the members to notify. If there is none yet, it returns
// the members whose hashes differ. Both lists are sorted.
func (t *Tracker) Compare(index uint64, conf *raftpb.ConfState) (notify, disputed []uint64) {
	if index == 0 || t.agreed.at(index) != nil || len(conf.GetVotersOutgoing()) > 0 {
		return nil, nil
	}
	members := slices.Concat(conf.GetVoters(), conf.GetLearners(), conf.GetLearnersNext())
	maps.DeleteFunc(t.heard, func(id uint64, _ history) bool { return !slices.Contains(members, id) })
	for _, id := range conf.GetVoters() {
		one, count := t.digestOf(id, index), 0
		for _, other := range conf.GetVoters() {
			if same(one, t.digestOf(other, index)) {
				count++
			}
		}
		if 2*count <= len(conf.GetVoters()) {
			continue
		}
		t.agreed.addUpTo(t.agreedLen, one)
		return sortedKeys(t.heard), nil
	}
	return nil, sortedKeys(t.Disputed(conf))
}

// Check returns an error that wraps ErrDiverged if one of this member's hashes differs from the
// majority's.
func (t *Tracker) Check() error {
	for _, a := range t.agreed {
		if differ(a, t.own.at(a.GetIndex())) {
			return fmt.Errorf("%w: it differs from the majority's at index %d, "+
				"which points to memory or disk corruption; "+
				"restart the server to reload its state from disk; if it diverges again, "+
				"start it with an empty data directory and --join, and test the machine's memory",
				ErrDiverged, a.GetIndex())
		}
	}
	return nil
}

// Disputed returns the members whose hashes differ while no majority settles which is right. Only
// the leader calls it.
func (t *Tracker) Disputed(conf *raftpb.ConfState) map[uint64]bool {
	_, members := t.dispute(conf)
	return members
}

// Own returns this member's newest hash for a report. If there is none, the result has only the hash
// format.
func (t *Tracker) Own() *dlmv1.PeerDigest {
	if own := t.own.newest(); own != nil {
		return own
	}
	return &dlmv1.PeerDigest{Format: core.HashFormat}
}

// digestOf returns a member's hash at an index, or nil if it is unknown.
func (t *Tracker) digestOf(id, index uint64) *dlmv1.PeerDigest {
	if id == t.self {
		return t.own.at(index)
	}
	return t.heard[id].at(index)
}

// Agrees reports whether a majority has the same hash as this member at an index.
func (t *Tracker) Agrees(index uint64) bool {
	return same(t.own.at(index), t.agreed.at(index))
}

// dispute returns the latest unsettled index at which hashes differ, and the members involved.
func (t *Tracker) dispute(conf *raftpb.ConfState) (index uint64, members map[uint64]bool) {
	all := slices.Concat(conf.GetVoters(), conf.GetLearners())
	for _, own := range slices.Backward(slices.Concat(t.own, t.heardAll(all))) {
		index := own.GetIndex()
		if index <= t.agreed.newest().GetIndex() {
			continue
		}
		members := map[uint64]bool{}
		for _, a := range all {
			for _, b := range all {
				if differ(t.digestOf(a, index), t.digestOf(b, index)) {
					members[a] = true
				}
			}
		}
		if len(members) > 0 {
			return index, members
		}
	}
	return 0, nil
}

func (t *Tracker) heardAll(ids []uint64) (all history) {
	for _, id := range ids {
		all = append(all, t.heard[id]...)
	}
	return all
}

// history holds a member's latest hashes in index order.
type history []*dlmv1.PeerDigest

// historyLen is the number of hashes kept per member, since reports may arrive late.
const historyLen = 4

func (l *history) add(d *dlmv1.PeerDigest) { l.addUpTo(historyLen, d) }

func (l *history) addUpTo(length int, d *dlmv1.PeerDigest) {
	if d.GetIndex() == 0 || l.at(d.GetIndex()) != nil {
		return
	}
	*l = append(*l, d)
	slices.SortFunc(*l, func(a, b *dlmv1.PeerDigest) int { return cmp.Compare(a.GetIndex(), b.GetIndex()) })
	*l = (*l)[max(0, len(*l)-length):]
}

func (l history) at(index uint64) *dlmv1.PeerDigest {
	for _, d := range l {
		if d.GetIndex() == index {
			return d
		}
	}
	return nil
}

func (l history) newest() *dlmv1.PeerDigest {
	if len(l) == 0 {
		return nil
	}
	return l[len(l)-1]
}

func same(a, b *dlmv1.PeerDigest) bool {
	return a != nil && b != nil && a.GetFormat() == b.GetFormat() && a.GetHash() == b.GetHash()
}

func differ(a, b *dlmv1.PeerDigest) bool {
	return a != nil && b != nil && a.GetFormat() == b.GetFormat() && a.GetHash() != b.GetHash()
}
