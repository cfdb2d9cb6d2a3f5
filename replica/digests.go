package replica

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	dlmv1 "dlm/api/dlm/v1"
	"dlm/core"
)

// The members of a group apply the same log, so their lock tables are the same, unless memory or a disk has changed one. To notice that, the
// leader marks entries of the log, where all take their snapshot. Its hash comes with it for next to nothing:
//
//	leader      marks an entry when a snapshot is due
//	all         begin a snapshot there --> its hash --> PeerReport to the leader
//	leader      a majority of all voters has the same hash --> PeerReport to all
//	a member    agrees: its snapshot becomes durable, and others may have it
//	            differs: it stops
//
// The last part of a snapshot waits for that, so a member that stops still has its state from before, and reads itself right when it is
// started again. Without a majority nobody stops, and an operator is told.
type digests struct {
	own    digestLine
	heard  map[uint64]digestLine // of the other members, if this one leads
	agreed digestLine

	markedAt time.Duration // when the last marked entry was applied, or the node started
	marking  uint64        // term in which an entry with a mark is on its way; 0 = none is
	wanted   bool          // a mark, though no snapshot is due
	askedAt  time.Duration // when one was wanted last
	behind   time.Duration // until when somebody may be pulling a snapshot
}

// start sets the times that would otherwise count from the clock's origin, which is the machine's boot.
func (d *digests) start(now time.Duration) { d.markedAt, d.askedAt = now, now-reportEvery }

// ErrDiverged is wrapped by Effects.Err of a node whose lock table is not that of the others.
var ErrDiverged = errors.New("replica: this server's lock table has diverged from the other members'")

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

// marks says whether the next batch is to be marked.
func (n *Node) marks() bool {
	d, s := &n.digests, &n.snap
	due := d.wanted || s.since.replay > 0 && n.now >= d.markedAt+n.cfg.CompareEvery
	if !n.peers.several || !due && s.since.replay < n.cfg.SnapshotBytes || s.taking() && (!s.held || n.now < s.heldAt+2*reportEvery) ||
		d.marking == n.rn.BasicStatus().GetTerm() {
		return false
	}
	if due {
		return true
	}
	// Who pulls a snapshot would have to begin anew.
	return !n.noSnapshot() && (n.now >= d.behind || s.since.replay >= 4*n.cfg.SnapshotBytes)
}

// marked begins a snapshot at the entry that was just applied. One that nobody will compare makes way, and so does one that nobody has agreed on.
func (n *Node) marked() {
	n.digests.marking, n.digests.wanted, n.digests.markedAt = 0, false, n.now
	if n.stopped || n.catchUp.source != 0 {
		return
	}
	s := &n.snap
	if s.image != nil && !s.marked || s.held {
		n.dropSnapshot()
		s.since.add(s.covers)
	} else if s.taking() {
		return
	}
	if s.marked = true; n.noSnapshot() {
		n.beginHash()
	} else {
		n.beginSnapshot()
	}
}

// hashed takes the hash of a snapshot's state.
func (n *Node) hashed(index, hash uint64) {
	d := &n.digests
	// A snapshot that had no room is taken again, perhaps at the same position. The first one's hash does not vouch for it.
	d.own = slices.DeleteFunc(d.own, func(o *dlmv1.PeerDigest) bool { return o.GetIndex() == index })
	d.own.add(&dlmv1.PeerDigest{Index: index, Hash: hash, Format: core.HashFormat})
	if lead := n.Leader(); !n.leading && lead != 0 && lead != n.cfg.MemberID {
		n.tell(lead, &dlmv1.PeerMessage{Report: n.newReport()})
	}
	n.compare(index)
	n.judge()
}

// ownDigest is what a report says; without a hash it names the format.
func (n *Node) ownDigest() *dlmv1.PeerDigest {
	if d := n.digests.own.newest(); d != nil {
		return d
	}
	return &dlmv1.PeerDigest{Format: core.HashFormat}
}

// heardDigests takes what another member has reported.
func (n *Node) heardDigests(from uint64, p *dlmv1.PeerReport) {
	d := &n.digests
	if !n.leading {
		if from == n.Leader() {
			d.agreed.add(p.GetAgreed())
			n.judge()
		}
		return
	}
	if d.heard == nil {
		d.heard = map[uint64]digestLine{}
	}
	line := d.heard[from]
	line.add(p.GetDigest())
	d.heard[from] = line
	n.compare(p.GetDigest().GetIndex())
	n.judge()
}

// digestOf is what this node knows of a member's lock table.
func (n *Node) digestOf(id, index uint64) *dlmv1.PeerDigest {
	if id == n.cfg.MemberID {
		return n.digests.own.at(index)
	}
	return n.digests.heard[id].at(index)
}

// compare finds out whether most of all voters had the same lock table at a position, and has the leader tell the others.
func (n *Node) compare(index uint64) {
	d, conf := &n.digests, n.members.conf
	if !n.leading || index == 0 || d.agreed.at(index) != nil || len(conf.GetVotersOutgoing()) > 0 {
		return
	}
	maps.DeleteFunc(d.heard, func(id uint64, _ digestLine) bool { return !isMember(conf, id) })
	for _, id := range conf.GetVoters() {
		one, count := n.digestOf(id, index), 0
		for _, other := range conf.GetVoters() {
			if same(one, n.digestOf(other, index)) {
				count++
			}
		}
		if 2*count <= len(conf.GetVoters()) {
			continue
		}
		d.agreed.add(one)
		for _, id := range sortedKeys(d.heard) {
			n.tell(id, &dlmv1.PeerMessage{Report: n.newReport()})
		}
		return
	}
	if who := n.disputed(); len(who) > 0 && n.cfg.ObserveDispute != nil {
		n.cfg.ObserveDispute(index, sortedKeys(who))
	}
}

// judge stops this node if its lock table is not what most others have.
func (n *Node) judge() {
	for _, a := range n.digests.agreed {
		if differ(a, n.digests.own.at(a.GetIndex())) {
			n.fail(fmt.Errorf("%w: it differs from the majority's at index %d, which points to memory or disk corruption; "+
				"restart the server to reload its state from disk; if it diverges again, start it with an empty data directory and --join, and test the machine's memory",
				ErrDiverged, a.GetIndex()))
			return
		}
	}
}

// agrees says whether this member's snapshot of a position is what most voters have.
func (n *Node) agrees(index uint64) bool {
	return same(n.digests.own.at(index), n.digests.agreed.at(index))
}

// disputed are the members whose lock tables differ, as long as there is no majority that says whose is right.
func (n *Node) disputed() map[uint64]bool {
	_, who := n.dispute()
	return who
}

// dispute is where they differ last, and who.
func (n *Node) dispute() (index uint64, who map[uint64]bool) {
	d, conf := &n.digests, n.members.conf
	if !n.leading {
		return 0, nil
	}
	all := slices.Concat(conf.GetVoters(), conf.GetLearners())
	for _, own := range slices.Backward(slices.Concat(d.own, d.heardAll(all))) {
		index := own.GetIndex()
		if index <= d.agreed.newest().GetIndex() {
			continue
		}
		who := map[uint64]bool{}
		for _, a := range all {
			for _, b := range all {
				if differ(n.digestOf(a, index), n.digestOf(b, index)) {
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

func (d *digests) heardAll(ids []uint64) (all digestLine) {
	for _, id := range ids {
		all = append(all, d.heard[id]...)
	}
	return all
}

// source is the member from which one that is behind may pull a snapshot of that position or a later one; 0 = none yet. It is one that most voters
// have agreed on: if there is none all are to take one. `any` says that the leader's has to do, as nobody could agree:
//
//	only one member votes
//	most voters are away, so nothing can be logged before the one that is behind is back; it votes too
//	the members are of versions that hash in different ways
//	an operator wants the others out whose tables differ from this one's
func (n *Node) source(behind uint64, well []uint64, least uint64) (from uint64, any bool) {
	d, voters := &n.digests, n.members.conf.GetVoters()
	d.behind = n.now + 2*time.Second
	there, formats, most := 0, map[uint64]int{}, 0
	for _, id := range voters {
		if id != n.cfg.MemberID && !slices.Contains(well, id) {
			continue
		}
		there++
		f := n.members.reports.heard[id].GetDigest().GetFormat()
		if id == n.cfg.MemberID || f == 0 { // it has not reported yet
			f = core.HashFormat
		}
		formats[f]++
		most = max(most, formats[f])
	}
	few := 2*there <= len(voters)
	if len(voters) == 1 || few && slices.Contains(voters, behind) || !few && 2*most <= len(voters) || n.awaited(behind, well) || n.trusted() {
		return n.cfg.MemberID, true
	}
	for _, a := range slices.Backward(d.agreed) {
		var have []uint64
		for _, id := range append(slices.Clone(well), n.cfg.MemberID) {
			if a.GetIndex() >= least && same(a, n.digestOf(id, a.GetIndex())) && n.newestDigest(id).GetIndex() == a.GetIndex() {
				have = append(have, id)
			}
		}
		if len(have) > 0 {
			// A follower spares the leader the work. If it does not answer the next one is asked, and then the leader.
			return have[int(n.now/pullTimeout)%len(have)], false
		}
	}
	if n.now >= d.askedAt+max(reportEvery, 2*n.snap.took) {
		d.wanted, d.askedAt = true, n.now
	}
	return 0, false
}

// awaited says whether the group changes, and too few of the voters from before it are there without one that is behind.
func (n *Node) awaited(behind uint64, well []uint64) bool {
	before, there := n.members.conf.GetVotersOutgoing(), 0
	for _, id := range before {
		if id == n.cfg.MemberID || slices.Contains(well, id) {
			there++
		}
	}
	return 2*there <= len(before) && slices.Contains(before, behind)
}

// trusted says whether members differ from this one, and an operator wants all of them out.
func (n *Node) trusted() bool {
	index, who := n.dispute()
	own := n.digests.own.at(index)
	maps.DeleteFunc(who, func(id uint64, _ bool) bool { return same(own, n.digestOf(id, index)) || n.members.leaving[id] })
	return own != nil && len(who) == 0
}

// newestDigest is the hash that a member has now. After a restart it has none, whatever it reported
// before, and withholds its snapshot.
func (n *Node) newestDigest(id uint64) *dlmv1.PeerDigest {
	if id == n.cfg.MemberID {
		return n.digests.own.newest()
	}
	return n.members.reports.heard[id].GetDigest()
}

// withholds answers a member that asks for a snapshot, if the one of this position may be damaged.
func (n *Node) withholds(to, index uint64, p *dlmv1.PeerPull) bool {
	if p.GetFile() != 0 || p.GetOffset() != 0 || p.GetAny() || n.agrees(index) {
		return false
	}
	n.tell(to, &dlmv1.PeerMessage{Piece: &dlmv1.PeerPiece{Of: p, Gone: true}})
	return true
}
