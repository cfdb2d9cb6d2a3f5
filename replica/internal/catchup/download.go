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

// Download is the state of one member's catch-up. The zero value is idle.
type Download struct {
	source      uint64 // 0 = idle
	address     string // the source's, as the leader knows it
	minIndex    uint64 // the oldest acceptable snapshot
	request     *dlmv1.PeerPull
	requestedAt time.Duration
	next        *dlmv1.PeerPull // to be sent at nextAt
	nextAt      time.Duration
	writing     bool // waiting for Load, Written or Installed

	encoded []byte // the snapshot's bytes so far
	snap    wal.Snapshot
	missing []core.FileRecord // files with bytes still to download

	// have is the number of bytes that this member has of each file. It survives a change of
	// source, because each source may have a different file corrupt. It is valid while the commit
	// index stays at committed, since no file is deleted until then.
	have      map[uint64]uint64
	committed uint64

	done bool
}

// abandon gives up the source, but keeps the file bytes that it delivered.
func (d *Download) abandon() { *d = Download{have: d.have, committed: d.committed} }

// Timeout is how long a source may be silent before another is tried.
const Timeout = time.Second

// maxPause limits the pause between two requests. The pause is twice as long as the last chunk
// took, which leaves most of the source's disk and network to its clients.
const maxPause = 50 * time.Millisecond

// Write is a chunk of a data file. The caller writes it and then calls Written.
type Write struct {
	File, Offset uint64
	Data         []byte
}

// Active reports whether a download has begun and was not abandoned.
func (d *Download) Active() bool { return d.source != 0 }

// Done reports whether the snapshot is installed, so that the member must restart.
func (d *Download) Done() bool { return d.done }

// Source returns the member to send requests to, and its address.
func (d *Download) Source() (id uint64, address string) { return d.source, d.address }

// Begin takes the leader's notice that this member is behind, and returns the first request. It
// returns nil if the log suffices after all, or if a download is making progress.
func (d *Download) Begin(now time.Duration, commit uint64, b *dlmv1.PeerBehind) *dlmv1.PeerPull {
	if commit+1 >= b.GetFirst() || d.source != 0 && (d.writing || d.next != nil || now < d.requestedAt+Timeout) {
		return nil
	}
	if d.abandon(); d.committed != commit || d.have == nil {
		d.have, d.committed = map[uint64]uint64{}, commit
	}
	d.source, d.address, d.minIndex = b.GetSource(), b.GetAddress(), b.GetFirst()-1
	d.request, d.requestedAt = &dlmv1.PeerPull{Least: d.minIndex, Any: b.GetAny()}, now
	return d.request
}

// Poll returns the next request once its pause is over, or else nil.
func (d *Download) Poll(now time.Duration) *dlmv1.PeerPull {
	if d.next == nil || now < d.nextAt {
		return nil
	}
	d.request, d.requestedAt, d.next = d.next, now, nil
	return d.request
}

// PollAt returns the time at which Poll will have a request, if one is waiting.
func (d *Download) PollAt() (at time.Duration, ok bool) { return d.nextAt, d.next != nil }

// Committed takes the member's commit index, and abandons the download if Raft has delivered the
// missing entries after all: a new leader may have them, and sends no notice of that. A write in
// flight is awaited first, because its result belongs to this download.
func (d *Download) Committed(commit uint64) {
	if d.source != 0 && !d.writing && commit >= d.minIndex {
		*d = Download{}
	}
}

// Received reports whether the whole snapshot has arrived and waits for Load.
func (d *Download) Received() bool { return len(d.encoded) > 0 && d.writing }

// Load decodes the received snapshot and finds the missing bytes of its files. All appends applied
// to the member's own table must have reached their files. An invalid snapshot abandons the source.
// If no bytes are missing, Load returns the snapshot to install.
func (d *Download) Load(now time.Duration, own *core.Core) (install *wal.Snapshot) {
	d.writing = false
	if err := d.decode(own); err != nil {
		d.abandon()
		return nil
	}
	return d.nextChunk(now)
}

// Written reports a completed Write. After the last one it returns the snapshot to install.
func (d *Download) Written(now time.Duration, w Write) (install *wal.Snapshot) {
	d.writing = false
	d.have[w.File] = max(d.have[w.File], w.Offset+uint64(len(w.Data)))
	return d.nextChunk(now)
}

// Installed reports that the files, and after them the snapshot, are durable.
func (d *Download) Installed() { d.done = true }

// Piece takes the response to the last request, and ignores all others. For a chunk of a data file
// it returns the write to perform.
func (d *Download) Piece(now time.Duration, from uint64, p *dlmv1.PeerPiece) *Write {
	if d.source != from || d.request == nil || d.writing {
		return nil
	}
	want, got := d.request, p.GetOf()
	if got.GetFile() != want.GetFile() || got.GetOffset() != want.GetOffset() || want.GetSnapshot() != 0 && got.GetSnapshot() != want.GetSnapshot() {
		return nil
	}
	if p.GetGone() {
		d.abandon() // the leader will repeat its notice
		return nil
	}
	if want.GetFile() != 0 {
		d.writing = true
		return &Write{File: want.GetFile(), Offset: want.GetOffset(), Data: p.GetData()}
	}
	d.encoded = append(d.encoded, p.GetData()...)
	if uint64(len(d.encoded)) < p.GetSize() {
		d.schedule(now, &dlmv1.PeerPull{Snapshot: got.GetSnapshot(), Offset: uint64(len(d.encoded))})
		return nil
	}
	d.writing = true // until Load
	return nil
}

// schedule makes p the next request, after a pause.
func (d *Download) schedule(now time.Duration, p *dlmv1.PeerPull) {
	d.request, d.next, d.nextAt = nil, p, now+min(2*(now-d.requestedAt), maxPause)
}

// decode validates the received snapshot and lists its incomplete files.
func (d *Download) decode(own *core.Core) error {
	id, snap, err := wal.DecodeSnapshot(d.encoded)
	if err != nil {
		return err
	}
	table, err := core.Restore(snap.Data)
	if err != nil {
		return err
	}
	if id.ClusterID != own.ClusterID() || table.ClusterID() != own.ClusterID() || snap.Index < d.minIndex {
		return errors.New("the snapshot is too old or belongs to another cluster")
	}
	d.encoded, d.snap = nil, snap
	own.EachFile(func(r core.FileRecord) { d.have[r.ID] = max(d.have[r.ID], r.Length) })
	table.EachFile(func(r core.FileRecord) {
		if r.Length > d.have[r.ID] {
			d.missing = append(d.missing, r)
		}
	})
	return nil
}

// nextChunk schedules the request for the next missing bytes, or returns the snapshot if there are
// none.
func (d *Download) nextChunk(now time.Duration) (install *wal.Snapshot) {
	for len(d.missing) > 0 && d.have[d.missing[0].ID] >= d.missing[0].Length {
		d.missing = d.missing[1:]
	}
	if len(d.missing) == 0 {
		d.writing = true
		return new(d.snap)
	}
	f := d.missing[0]
	d.schedule(now, &dlmv1.PeerPull{Snapshot: d.snap.Index, File: f.ID, Length: f.Length, TailCrc: f.TailCRC, Offset: d.have[f.ID]})
	return nil
}
