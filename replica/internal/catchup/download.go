// Package catchup downloads a snapshot for a member that needs log entries which the leader has
// compacted. It also downloads the missing tail of each data file. Files only grow and their IDs are
// never reused, so a member's copy of a file is always a prefix of the others'.
//
//	Begin --> Piece ... Piece --> Load --> (Piece, Written) per chunk of a file --> Installed
//	          the snapshot                 the files' tails
//
// A Download does no I/O. It returns the requests to send to the source and the writes to perform,
// one at a time, and Poll paces the requests. The member takes part in Raft as usual meanwhile, and
// restarts from its data directory once the snapshot is installed. A download that is interrupted
// at any point leaves only valid bytes behind.
package catchup

import (
	"errors"
	"time"

	dlmv1 "dlm/api/dlm/v1"
	"dlm/core"
	"dlm/wal"
)

type Download struct {
	source  uint64 // 0: not catching up
	address string // the source's, as the leader knows it
	least   uint64 // position that the snapshot must have at least
	asked   *dlmv1.PeerPull
	askedAt time.Duration
	next    *dlmv1.PeerPull // to be asked for at nextAt
	nextAt  time.Duration
	writing bool // a piece is on its way to its file, or all of it into place

	file []byte // the snapshot's, as far as it has come
	snap wal.Snapshot
	left []core.FileRecord // files whose tails are still to come

	// have: the bytes that this member has of each file. It outlasts the source that they came from, for each of the others may have another
	// file damaged. It counts as long as the member's commit index stays where it was: meanwhile no file goes.
	have      map[uint64]uint64
	committed uint64

	done bool
}

// breakOff gives the source up, and keeps the bytes that it gave.
func (c *Download) breakOff() { *c = Download{have: c.have, committed: c.committed} }

// Timeout is how long a source may be silent before the next one is tried.
const Timeout = time.Second

// mostRest is how long a member rests between two pieces at most. It rests twice as long as the last one took, so that who serves clients
// beside the source, the disk and the line hardly waits for them.
const mostRest = 50 * time.Millisecond

// Write is a chunk of a data file. The caller writes it and then calls Written.
type Write struct {
	File, Offset uint64
	Data         []byte
}

// Active reports whether a download has begun and was not abandoned.
func (c *Download) Active() bool { return c.source != 0 }

// Done reports whether the snapshot is installed, so that the member must restart.
func (c *Download) Done() bool { return c.done }

// Source returns the member to send requests to, and its address.
func (c *Download) Source() (id uint64, address string) { return c.source, c.address }

// Begin takes the leader's notice that this member is behind, and returns the first request. It
// returns nil if the log suffices after all, or if a download is making progress.
func (c *Download) Begin(now time.Duration, commit uint64, b *dlmv1.PeerBehind) *dlmv1.PeerPull {
	if commit+1 >= b.GetFirst() || c.source != 0 && (c.writing || c.next != nil || now < c.askedAt+Timeout) {
		return nil
	}
	if c.breakOff(); c.committed != commit || c.have == nil {
		c.have, c.committed = map[uint64]uint64{}, commit
	}
	c.source, c.address, c.least = b.GetSource(), b.GetAddress(), b.GetFirst()-1
	c.asked, c.askedAt = &dlmv1.PeerPull{Least: c.least, Any: b.GetAny()}, now
	return c.asked
}

// Poll returns the next request once its pause is over, or else nil.
func (c *Download) Poll(now time.Duration) *dlmv1.PeerPull {
	if c.next == nil || now < c.nextAt {
		return nil
	}
	c.asked, c.askedAt, c.next = c.next, now, nil
	return c.asked
}

// PollAt returns the time at which Poll will have a request, if one is waiting.
func (c *Download) PollAt() (at time.Duration, ok bool) { return c.nextAt, c.next != nil }

// Committed takes the member's commit index, and abandons the download if Raft has delivered the
// missing entries after all: a new leader may have them, and sends no notice of that. A write in
// flight is awaited first, because its result belongs to this download.
func (c *Download) Committed(commit uint64) {
	if c.source != 0 && !c.writing && commit >= c.least {
		*c = Download{}
	}
}

// Received reports whether the whole snapshot has arrived and waits for Load.
func (c *Download) Received() bool { return len(c.file) > 0 && c.writing }

// Load decodes the received snapshot and finds the missing bytes of its files. All appends applied
// to the member's own table must have reached their files. An invalid snapshot abandons the source.
// If no bytes are missing, Load returns the snapshot to install.
func (c *Download) Load(now time.Duration, own *core.Core) (install *wal.Snapshot) {
	c.writing = false
	if err := c.understand(own); err != nil {
		c.breakOff()
		return nil
	}
	return c.pullNext(now)
}

// Written reports a completed Write. After the last one it returns the snapshot to install.
func (c *Download) Written(now time.Duration, w Write) (install *wal.Snapshot) {
	c.writing = false
	c.have[w.File] = max(c.have[w.File], w.Offset+uint64(len(w.Data)))
	return c.pullNext(now)
}

// Installed reports that the files, and after them the snapshot, are durable.
func (c *Download) Installed() { c.done = true }

// Piece takes what was asked for. Everything else is late.
func (c *Download) Piece(now time.Duration, from uint64, p *dlmv1.PeerPiece) *Write {
	if c.source != from || c.asked == nil || c.writing {
		return nil
	}
	want, got := c.asked, p.GetOf()
	if got.GetFile() != want.GetFile() || got.GetOffset() != want.GetOffset() || want.GetSnapshot() != 0 && got.GetSnapshot() != want.GetSnapshot() {
		return nil
	}
	if p.GetGone() {
		c.breakOff() // the leader says again that this member is behind
		return nil
	}
	if want.GetFile() != 0 {
		c.writing = true
		return &Write{File: want.GetFile(), Offset: want.GetOffset(), Data: p.GetData()}
	}
	c.file = append(c.file, p.GetData()...)
	if uint64(len(c.file)) < p.GetSize() {
		c.pullLater(now, &dlmv1.PeerPull{Snapshot: got.GetSnapshot(), Offset: uint64(len(c.file))})
		return nil
	}
	c.writing = true // until what this member has is in its files
	return nil
}

// pullLater rests before it pulls.
func (c *Download) pullLater(now time.Duration, p *dlmv1.PeerPull) {
	c.asked, c.next, c.nextAt = nil, p, now+min(2*(now-c.askedAt), mostRest)
}

// understand reads the snapshot that has arrived whole, and finds out what is missing of its files.
func (c *Download) understand(own *core.Core) error {
	id, snap, err := wal.DecodeSnapshot(c.file)
	if err != nil {
		return err
	}
	table, err := core.Restore(snap.Data)
	if err != nil {
		return err
	}
	if id.ClusterID != own.ClusterID() || table.ClusterID() != own.ClusterID() || snap.Index < c.least {
		return errors.New("the snapshot is too old or belongs to another cluster")
	}
	c.file, c.snap = nil, snap
	own.EachFile(func(r core.FileRecord) { c.have[r.ID] = max(c.have[r.ID], r.Length) })
	table.EachFile(func(r core.FileRecord) {
		if r.Length > c.have[r.ID] {
			c.left = append(c.left, r)
		}
	})
	return nil
}

// pullNext asks for the next bytes of a file. When there are no more, all of it takes effect.
func (c *Download) pullNext(now time.Duration) (install *wal.Snapshot) {
	for len(c.left) > 0 && c.have[c.left[0].ID] >= c.left[0].Length {
		c.left = c.left[1:]
	}
	if len(c.left) == 0 {
		c.writing = true
		return new(c.snap)
	}
	f := c.left[0]
	c.pullLater(now, &dlmv1.PeerPull{Snapshot: c.snap.Index, File: f.ID, Length: f.Length, TailCrc: f.TailCRC, Offset: c.have[f.ID]})
	return nil
}
