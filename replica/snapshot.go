package replica

import (
	"errors"
	"slices"
	"time"

	"go.etcd.io/raft/v3/raftpb"

	"dlm/core"
	"dlm/wal"
)

// snapshotSide is the snapshot that is being taken, and what is known of the last one.
//
//	Flush: encode a slice --> file goroutine: write it --> FileDone --> Flush: encode a slice --> ... --> durable
//
// Between two slices entries are applied as ever. One part is on its way at a time: so a slow disk slows the encoding down, and
// little of a snapshot is in memory at once.
type snapshotSide struct {
	image  *core.Image   // nil: none is being taken, or all of it is encoded
	of     wal.Snapshot  // what is being taken, without its data
	below  uint64        // files with a lower id that are not of the image may go
	part   *snapshotPart // that is queued or on its way
	bytes  uint64        // of the one that is being taken, so far
	covers logSize       // the log that it makes superfluous

	marked   bool          // all members take it at this position; see digests
	onlyHash bool          // there is no room for it: only its hash is wanted
	held     bool          // its last part waits until most members have the same state
	heldAt   time.Duration // since when
	alone    time.Duration // since when no snapshot was agreed on; 0 = the last one was

	deleted uint64 // Core.DeletedFiles when the last one was begun

	index uint64  // of the newest that is durable
	since logSize // of the log since the last one was begun
	needs uint64  // 0, or the size of one that did not fit
	size  uint64  // of the newest; of the one that is being taken, once that is larger

	began, took time.Duration // took: the last one that was saved
	count       uint64        // saved since the start
}

// logSize measures a part of the log: by what a restart has to replay, and by the room on the disk. A small entry takes a whole
// sector, so the second may be eight times the first.
type logSize struct{ replay, disk uint64 }

func (s *logSize) add(more logSize) {
	s.replay += more.replay
	s.disk += more.disk
}

// entryOverhead is what an entry counts beside its data: an empty one is to be read, decoded and applied too.
const entryOverhead = 512

// sizeOf is the size of an entry that is alone in its frame, as nearly all are.
func sizeOf(e *raftpb.Entry) logSize {
	n := len(e.GetData())
	return logSize{replay: uint64(n) + entryOverhead, disk: uint64(wal.EntryRoom(n))}
}

// snapshotPart is a part of a snapshot for the file goroutine.
type snapshotPart struct {
	of          wal.Snapshot // with the bytes of this part
	first, last bool
	// Of the last one: the number of the last write that the snapshot may count on, and what may be removed behind it.
	behind uint64
	live   map[uint64]bool
	below  uint64

	full bool // it did not fit, and with it the snapshot: the log keeps what it has, and another one follows when there is room
}

func (p *snapshotPart) run(s *wal.Store) error {
	err := p.write(s)
	if p.full = errors.Is(err, wal.ErrFull); p.full {
		return nil
	}
	return err
}

// write writes the part. The last one makes the snapshot durable after the files that it counts on, and only then lets files go
// that no snapshot knows.
func (p *snapshotPart) write(s *wal.Store) error {
	add := func() error { return s.WriteSnapshot(p.of.Data) }
	if p.first {
		add = func() error { return s.BeginSnapshot(p.of) }
	}
	if err := add(); err != nil || !p.last {
		return err
	}
	if err := s.SyncFiles(); err != nil {
		return err
	}
	if err := s.FinishSnapshot(); err != nil {
		return err
	}
	return s.CollectFiles(p.below, func(id uint64) bool { return p.live[id] })
}

// taking says whether a snapshot is being taken or written.
func (s *snapshotSide) taking() bool { return s.image != nil || s.part != nil }

// stop gives up the snapshot that is being taken, but for a part that is queued or on its way.
func (s *snapshotSide) stop() {
	s.onlyHash = false
	if s.image != nil {
		s.image.Stop()
		s.image = nil
	}
}

// dropSnapshot gives up the snapshot that is being taken, but for a part on its way.
func (n *Node) dropSnapshot() {
	n.snap.stop()
	if n.files.snapshot != nil || n.snap.held {
		n.files.snapshot, n.snap.part, n.snap.held = nil, nil, false
	}
}

// takeSnapshot begins a snapshot of the lock table when one is due, and encodes a slice of the one that was begun.
func (n *Node) takeSnapshot(due bool) {
	s := &n.snap
	if s.onlyHash {
		n.hashPart()
	}
	if n.files.stuck || n.stopped || n.download.Active() {
		return
	}
	if s.held && n.letsGo() {
		s.held, n.files.snapshot = false, s.part
	}
	// A new snapshot waits for members that download the last one, but not until the log is much too long.
	waits := n.files.source.Serving(n.now) && s.since.replay < 4*n.cfg.SnapshotBytes
	if !s.taking() && n.snapshotDue(due) && (n.uncovered() || !waits) {
		s.marked = false
		n.beginSnapshot()
	}
	if s.image != nil && s.part == nil && !s.onlyHash {
		n.encodePart()
	}
}

// heldMost is how long snapshots wait at least for the other members' word that they have the same state.
const heldMost = 10 * time.Second

// letsGo says whether the last part of the snapshot may be written: most members have the same state, or nobody has said so for long and the log
// becomes too long.
func (n *Node) letsGo() bool {
	s := &n.snap
	if n.digests.Agrees(s.of.Index) || !n.peers.several {
		s.alone = 0
		return true
	}
	return n.space.noRoom || n.now >= s.alone+heldMost && s.covers.replay+s.since.replay >= 4*n.cfg.SnapshotBytes
}

// snapshotDue says whether enough log has been written since the last one. What counts is what a restart has to replay, unless
// the disk is short of room: then what the log takes there. The members of a group take theirs where the leader says, and one of their own only
// if nothing came of that.
func (n *Node) snapshotDue(due bool) bool {
	s, enough := &n.snap, n.cfg.SnapshotBytes
	if n.peers.several {
		enough *= 4
	}
	switch {
	case s.needs > 0:
		return due && n.space.free >= s.needs // again
	case n.uncovered(), !n.peers.several && n.freesSpace():
		return true
	case n.space.noRoom:
		return s.since.disk >= min(enough, 2*n.cfg.LogReserveBytes) // segments that it makes superfluous give room to the next one
	case n.space.known && n.space.free < n.reserve()+enough:
		return s.since.disk >= enough
	}
	return s.since.replay >= enough
}

// freesSpace reports whether a snapshot would remove deleted files from a member that is short of
// space. Such snapshots take at most a tenth of the time.
func (n *Node) freesSpace() bool {
	if n.core.DeletedFiles() == n.snap.deleted || n.now < n.snap.began+10*n.snap.took {
		return false
	}
	short := func(id uint64) bool { return n.members.reports.heard[id].GetDiskLevel() != uint64(DiskOK) }
	return n.space.level != DiskOK || slices.ContainsFunc(sortedKeys(n.members.reports.heard), short)
}

// uncovered reports whether another member could need entries that are neither in raft's log nor in
// the newest snapshot. A server compacts its log without a snapshot while it is alone (see forget),
// so it needs one as soon as it has company.
func (n *Node) uncovered() bool { return n.peers.several && n.snap.index < n.forgotten }

func (n *Node) beginSnapshot() {
	s := &n.snap
	s.image = n.core.BeginImage(n.cfg.SnapshotSlice)
	s.of = wal.Snapshot{Index: n.applied, Term: n.term}
	s.of.SetConfState(n.members.conf)
	s.below, s.deleted = n.core.NextFileID(), n.core.DeletedFiles()
	s.bytes, s.covers, s.since, s.began = 0, s.since, logSize{}, n.now
	s.onlyHash, s.held = false, false
	if n.cfg.ObserveSnapshot != nil {
		n.cfg.ObserveSnapshot(n.applied)
	}
}

// noSnapshot says whether there is no room for one.
func (n *Node) noSnapshot() bool { return n.files.stuck || n.snap.needs > 0 }

// beginHash begins to hash the state, and writes nothing.
func (n *Node) beginHash() {
	s := &n.snap
	s.image, s.of.Index, s.onlyHash = n.core.BeginImage(n.cfg.SnapshotSlice), n.applied, true
}

func (n *Node) hashPart() {
	s := &n.snap
	if n.stopped || s.image == nil {
		s.onlyHash = false
		return
	}
	if _, last := s.image.Next(); last {
		hash := s.image.Hash()
		s.image, s.onlyHash = nil, false
		n.hashed(s.of.Index, hash)
	}
}

// encodePart encodes a slice and queues it.
func (n *Node) encodePart() {
	s := &n.snap
	p := &snapshotPart{of: s.of, first: s.bytes == 0}
	p.of.Data, p.last = s.image.Next()
	if p.last {
		p.live, p.below, p.behind = s.image.Files(), s.below, n.files.writes.last
		n.backups.keep(p.live)
		n.hashed(p.of.Index, s.image.Hash())
		s.image = nil
		if s.held, s.heldAt = s.marked && n.peers.several, n.now; s.alone == 0 {
			s.alone = n.now
		}
	}
	s.bytes += uint64(len(p.of.Data))
	s.size = max(s.size, s.bytes)
	if s.part = p; !s.held {
		n.files.snapshot = p
	}
}

// done gives the snapshot up if the part did not fit, and lets go of the log behind one that is durable.
func (p *snapshotPart) done(n *Node) {
	s := &n.snap
	if s.part != p {
		panic(broken("a part of the snapshot of position %d was written, another one is on its way", p.of.Index))
	}
	s.part = nil
	switch {
	case p.of.Index != s.of.Index: // another one has taken its place
	case p.full:
		if s.onlyHash = s.marked && s.image != nil; !s.onlyHash {
			s.stop()
		}
		s.needs = s.size
		s.since.add(s.covers)
	case p.last:
		if p.of.Index <= s.index || p.of.Index > n.applied {
			panic(broken("a snapshot of position %d follows that of %d, and %d is applied", p.of.Index, s.index, n.applied))
		}
		s.count++
		n.forgetOld(s.index)
		s.needs, s.size, s.index, s.took = 0, s.bytes, p.of.Index, n.now-s.began
		n.log.cut = p.of.Index
	}
}

func (p *snapshotPart) putBack(f *fileSide) { f.snapshot = p }
