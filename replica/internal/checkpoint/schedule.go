// Package checkpoint decides when a cluster's leader logs a checkpoint (Batch.mark). At that entry
// all members take a snapshot and compare its hash (package divergence). The snapshot's last part is
// written only after the comparison, so a member that has diverged keeps its previous snapshot, and
// recovers from it on restart.
package checkpoint

import "time"

// downloadLife is how long a download is assumed to go on after the leader has named its source.
const downloadLife = 2 * time.Second

// Deleting data files causes a checkpoint, because only a snapshot frees their space. But a new
// snapshot makes a member that is downloading the previous one start over. So while a member is
// catching up, the time between such checkpoints doubles, until the download fits between two of them.
const (
	// DeletionPause is the least time between a snapshot and one that only removes deleted files.
	DeletionPause = 10 * time.Second
	// maxDoublings lets that time grow to over an hour. By then the periodic checkpoint interrupts the
	// download anyway.
	maxDoublings = 9
	// restartTime is how long a member may need after its download, to restart and fetch the log.
	restartTime = 30 * time.Second
)

// Schedule is what a member remembers about checkpoints.
type Schedule struct {
	compareEvery time.Duration // the longest time between checkpoints while the log grows
	wantEvery    time.Duration // the shortest time between calls of Want that count

	appliedAt     time.Duration // when the last checkpoint was applied, or the node started
	proposedIn    uint64        // the term in which a checkpoint is in flight; 0 = none is
	wanted        bool          // a checkpoint is needed although no snapshot is due
	wantedAt      time.Duration // when wanted was last set
	downloadUntil time.Duration // until when a member may be downloading a snapshot
	behindUntil   time.Duration // like downloadUntil, but also for members with full disks
	deletedFiles  uint64        // Core.DeletedFiles at the last checkpoint in this run
	interruptions uint          // checkpoints after deletions since a member has been catching up
}

// New returns the schedule of a node that starts now.
func New(now, compareEvery, wantEvery time.Duration) Schedule {
	return Schedule{compareEvery: compareEvery, wantEvery: wantEvery, appliedAt: now, wantedAt: now - wantEvery}
}

// Log describes the leader's log since its last snapshot began, and that snapshot.
type Log struct {
	Term       uint64
	Grown      bool // it has an entry
	Long       bool // a snapshot is due by its size
	Overlong   bool // so long that a snapshot no longer waits for downloads
	Early      bool // a cheap snapshot would shorten it enough
	FreesFiles bool // a snapshot is due in order to remove deleted files
	Busy       bool // a snapshot is in progress, and the members have not failed to agree on it
	NoSpace    bool // the leader's disk is too full for a snapshot
}

// Due reports whether the next batch is to be a checkpoint.
func (s *Schedule) Due(now time.Duration, log Log) bool {
	if log.Busy || s.proposedIn == log.Term {
		return false
	}
	comparisonDue := log.Grown && now >= s.appliedAt+s.compareEvery
	if s.wanted || comparisonDue || log.FreesFiles {
		return true
	}
	// A new snapshot would make a download start over.
	early := log.Early && now >= s.behindUntil
	postponed := s.Downloading(now) && !log.Overlong
	return (log.Long || early) && !postponed && !log.NoSpace
}

// Proposed records that a checkpoint is in flight.
func (s *Schedule) Proposed(term uint64) { s.proposedIn = term }

// Applied records a checkpoint, and Core.DeletedFiles at it.
func (s *Schedule) Applied(now time.Duration, deletedFiles uint64) {
	if !s.catchingUp(now) {
		s.interruptions = 0
	} else if deletedFiles != s.deletedFiles {
		s.interruptions = min(s.interruptions+1, maxDoublings)
	}
	s.proposedIn, s.wanted = 0, false
	s.appliedAt, s.deletedFiles = now, deletedFiles
}

// SparesDownload reports whether deleted files must wait, so that a member can finish catching up.
func (s *Schedule) SparesDownload(now time.Duration) bool {
	return s.catchingUp(now) && now < s.appliedAt+DeletionPause<<s.interruptions
}

func (s *Schedule) catchingUp(now time.Duration) bool {
	return s.behindUntil != 0 && now < s.behindUntil+restartTime
}

// Last returns the arguments of the last call of Applied. Before the first, at is the node's start.
func (s *Schedule) Last() (at time.Duration, deletedFiles uint64) { return s.appliedAt, s.deletedFiles }

// MemberBehind records that a member needs a snapshot. If its disk is full, the download may never
// end, so only the optional checkpoints (Log.Early) wait for it.
func (s *Schedule) MemberBehind(now time.Duration, full bool) {
	s.behindUntil = now + downloadLife
	if !full {
		s.downloadUntil = s.behindUntil
	}
}

// Downloading reports whether a member may be downloading a snapshot.
func (s *Schedule) Downloading(now time.Duration) bool { return now < s.downloadUntil }

// Want asks for a checkpoint, because no member has a snapshot to offer. It is ignored within
// wantEvery, or twice snapshotTime, of the previous request.
func (s *Schedule) Want(now, snapshotTime time.Duration) {
	if now >= s.wantedAt+max(s.wantEvery, 2*snapshotTime) {
		s.wanted, s.wantedAt = true, now
	}
}
