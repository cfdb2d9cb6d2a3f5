package replica

import (
	"time"

	dlmv1 "dlm/api/dlm/v1"
	"dlm/replica/internal/catchup"
	"dlm/replica/internal/digest"
)

// ErrDiverged is wrapped by Effects.Err of a node whose lock table differs from the majority's.
var ErrDiverged = digest.ErrDiverged

// checkpoints schedules checkpoint entries (Batch.mark), at which all members take a snapshot and
// compare its hash (package digest). The snapshot's last part is written only after that, so a
// member that stops with ErrDiverged keeps its previous snapshot and recovers from it on restart.
type checkpoints struct {
	appliedAt     time.Duration // when the last checkpoint was applied, or the node started
	proposedIn    uint64        // the term in which a checkpoint is in flight; 0 = none is
	wanted        bool          // a checkpoint is needed although no snapshot is due
	wantedAt      time.Duration // when wanted was last set
	downloadUntil time.Duration // until when a member may be downloading a snapshot
}

// start sets the times that would otherwise count from the clock's origin, which is the machine's boot.
func (c *checkpoints) start(now time.Duration) { c.appliedAt, c.wantedAt = now, now-reportEvery }

// checkpointDue reports whether the next batch is to be a checkpoint.
func (n *Node) checkpointDue() bool {
	c, s := &n.checkpoints, &n.snap
	due := c.wanted || s.since.replay > 0 && n.now >= c.appliedAt+n.cfg.CompareEvery
	due = due || n.freesSpace() && !n.noSnapshot()
	if !n.peers.several || !due && s.since.replay < n.cfg.SnapshotBytes || s.taking() && (!s.held || n.now < s.heldAt+2*reportEvery) ||
		c.proposedIn == n.rn.BasicStatus().GetTerm() {
		return false
	}
	if due {
		return true
	}
	// A new snapshot would make a download start over.
	return !n.noSnapshot() && (n.now >= c.downloadUntil || s.since.replay >= 4*n.cfg.SnapshotBytes)
}

// applyCheckpoint begins a snapshot at the entry that was just applied. It replaces a snapshot in
// progress that is not from a checkpoint, or that still waits for agreement.
func (n *Node) applyCheckpoint() {
	n.checkpoints.proposedIn, n.checkpoints.wanted, n.checkpoints.appliedAt = 0, false, n.now
	if n.stopped || n.download.Active() {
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
	n.digests.Record(index, hash)
	if lead := n.Leader(); !n.leading && lead != 0 && lead != n.cfg.MemberID {
		n.tell(lead, &dlmv1.PeerMessage{Report: n.newReport()})
	}
	n.compare(index)
	n.fail(n.digests.Check())
}

// heardDigests takes the hashes from another member's report.
func (n *Node) heardDigests(from uint64, p *dlmv1.PeerReport) {
	switch {
	case n.leading:
		n.digests.Heard(from, p.GetDigest())
		n.compare(p.GetDigest().GetIndex())
	case from == n.Leader():
		n.digests.HeardAgreed(p.GetAgreed())
	default:
		return
	}
	n.fail(n.digests.Check())
}

// compare has the leader announce an agreement on the hashes at an index, or report a dispute.
func (n *Node) compare(index uint64) {
	if !n.leading {
		return
	}
	notify, disputed := n.digests.Compare(index, n.members.conf)
	for _, id := range notify {
		n.tell(id, &dlmv1.PeerMessage{Report: n.newReport()})
	}
	if len(disputed) > 0 && n.cfg.ObserveDispute != nil {
		n.cfg.ObserveDispute(index, disputed)
	}
}

// disputed returns the members whose lock tables differ without a majority; nil on a follower.
func (n *Node) disputed() map[uint64]bool {
	if !n.leading {
		return nil
	}
	return n.digests.Disputed(n.members.conf)
}

// source chooses the member from which another downloads a snapshot (digest.Tracker.Source). If
// there is none, it asks for a checkpoint.
func (n *Node) source(behind uint64, current []uint64, minIndex uint64) (from uint64, unverified bool) {
	reported := map[uint64]*dlmv1.PeerDigest{}
	for _, id := range current {
		reported[id] = n.members.reports.heard[id].GetDigest()
	}
	from, unverified = n.digests.Source(digest.Query{
		Behind: behind, MinIndex: minIndex, Current: current, Conf: n.members.conf, Reported: reported,
		Leaving: n.members.leaving, Leading: n.leading, Attempt: int(n.now / catchup.Timeout),
	})
	c := &n.checkpoints
	c.downloadUntil = n.now + 2*time.Second
	if from == 0 && n.now >= c.wantedAt+max(reportEvery, 2*n.snap.took) {
		c.wanted, c.wantedAt = true, n.now
	}
	return from, unverified
}

// withholds refuses a download, and returns true, if the snapshot at index is not verified.
func (n *Node) withholds(to, index uint64, p *dlmv1.PeerPull) bool {
	if p.GetFile() != 0 || p.GetOffset() != 0 || p.GetAny() || n.digests.Agrees(index) {
		return false
	}
	n.tell(to, &dlmv1.PeerMessage{Piece: &dlmv1.PeerPiece{Of: p, Gone: true}})
	return true
}
