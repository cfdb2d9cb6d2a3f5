// Package digest detects diverged lock tables. All members apply the same log, so their tables are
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
package digest

import (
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
	own    digestLine
	heard  map[uint64]digestLine // of the other members, if this one leads
	agreed digestLine
}

// New returns the tracker of member self.
func New(self uint64) *Tracker { return &Tracker{self: self, heard: map[uint64]digestLine{}} }

// Record takes the hash of this member's snapshot at an index.
func (d *Tracker) Record(index, hash uint64) {
	// A snapshot that had no room is taken again, perhaps at the same position. The first one's hash does not vouch for it.
	d.own = slices.DeleteFunc(d.own, func(o *dlmv1.PeerDigest) bool { return o.GetIndex() == index })
	d.own.add(&dlmv1.PeerDigest{Index: index, Hash: hash, Format: core.HashFormat})
}

// Heard takes the hash that another member has reported to this leader.
func (d *Tracker) Heard(from uint64, hash *dlmv1.PeerDigest) {
	line := d.heard[from]
	line.add(hash)
	d.heard[from] = line
}

// HeardAgreed takes the leader's report of a hash that a majority has.
func (d *Tracker) HeardAgreed(hash *dlmv1.PeerDigest) { d.agreed.add(hash) }

// Agreed returns the newest hash that a majority has, or nil.
func (d *Tracker) Agreed() *dlmv1.PeerDigest { return d.agreed.newest() }

// Compare looks for a majority of all voters with the same hash at an index; only the leader calls
// it. If it has just found one, it returns the members to notify. If there is none yet, it returns
// the members whose hashes differ. Both lists are sorted.
func (d *Tracker) Compare(index uint64, conf *raftpb.ConfState) (notify, disputed []uint64) {
	if index == 0 || d.agreed.at(index) != nil || len(conf.GetVotersOutgoing()) > 0 {
		return nil, nil
	}
	members := slices.Concat(conf.GetVoters(), conf.GetLearners(), conf.GetLearnersNext())
	maps.DeleteFunc(d.heard, func(id uint64, _ digestLine) bool { return !slices.Contains(members, id) })
	for _, id := range conf.GetVoters() {
		one, count := d.digestOf(id, index), 0
		for _, other := range conf.GetVoters() {
			if same(one, d.digestOf(other, index)) {
				count++
			}
		}
		if 2*count <= len(conf.GetVoters()) {
			continue
		}
		d.agreed.add(one)
		return sortedKeys(d.heard), nil
	}
	return nil, sortedKeys(d.Disputed(conf))
}

// Check returns an error that wraps ErrDiverged if one of this member's hashes differs from the
// majority's.
func (d *Tracker) Check() error {
	for _, a := range d.agreed {
		if differ(a, d.own.at(a.GetIndex())) {
			return fmt.Errorf("%w: it differs from the majority's at index %d, which points to memory or disk corruption; "+
				"restart the server to reload its state from disk; if it diverges again, start it with an empty data directory and --join, and test the machine's memory",
				ErrDiverged, a.GetIndex())
		}
	}
	return nil
}

// Disputed returns the members whose hashes differ while no majority settles which is right. Only
// the leader calls it.
func (d *Tracker) Disputed(conf *raftpb.ConfState) map[uint64]bool {
	_, who := d.dispute(conf)
	return who
}

// Own is what a report says; without a hash it names the format.
func (d *Tracker) Own() *dlmv1.PeerDigest {
	if own := d.own.newest(); own != nil {
		return own
	}
	return &dlmv1.PeerDigest{Format: core.HashFormat}
}

// digestOf is what this node knows of a member's lock table.
func (d *Tracker) digestOf(id, index uint64) *dlmv1.PeerDigest {
	if id == d.self {
		return d.own.at(index)
	}
	return d.heard[id].at(index)
}

// Agrees says whether this member's snapshot of a position is what most voters have.
func (d *Tracker) Agrees(index uint64) bool {
	return same(d.own.at(index), d.agreed.at(index))
}

// dispute is where they differ last, and who.
func (d *Tracker) dispute(conf *raftpb.ConfState) (index uint64, who map[uint64]bool) {
	all := slices.Concat(conf.GetVoters(), conf.GetLearners())
	for _, own := range slices.Backward(slices.Concat(d.own, d.heardAll(all))) {
		index := own.GetIndex()
		if index <= d.agreed.newest().GetIndex() {
			continue
		}
		who := map[uint64]bool{}
		for _, a := range all {
			for _, b := range all {
				if differ(d.digestOf(a, index), d.digestOf(b, index)) {
					who[a] = true
				}
			}
		}
		if len(who) > 0 {
			return index, who
		}
	}
	return 0, nil
}

func (d *Tracker) heardAll(ids []uint64) (all digestLine) {
	for _, id := range ids {
		all = append(all, d.heard[id]...)
	}
	return all
}

// digestLine are digests in the order of their positions.
type digestLine []*dlmv1.PeerDigest

// digestsKept is how many digests are remembered of each member: some may be late.
const digestsKept = 4

func (l *digestLine) add(d *dlmv1.PeerDigest) {
	if d.GetIndex() == 0 || l.at(d.GetIndex()) != nil {
		return
	}
	*l = append(*l, d)
	slices.SortFunc(*l, func(a, b *dlmv1.PeerDigest) int { return int(int64(a.GetIndex() - b.GetIndex())) })
	*l = (*l)[max(0, len(*l)-digestsKept):]
}

func (l digestLine) at(index uint64) *dlmv1.PeerDigest {
	for _, d := range l {
		if d.GetIndex() == index {
			return d
		}
	}
	return nil
}

func (l digestLine) newest() *dlmv1.PeerDigest {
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
