// Package inspect examines the data directory of a stopped server without modifying it. It reports
// the files that exist, the state that a server would recover, and the location of any corruption.
package inspect

import (
	"errors"
	"time"

	dlmv1 "dlm/api/dlm/v1"
	"dlm/core"
	"dlm/replica"
	"dlm/wal"
	"dlm/wal/osfs"
)

// ErrNoStore means that the path is not a server's data directory.
var ErrNoStore = wal.ErrNoStore

// ErrInUse means that a running server has locked the directory.
var ErrInUse = osfs.ErrLocked

// Report is what a data directory holds.
type Report struct {
	wal.Inspection
	Files []File
	// State is the lock table after the whole log; nil if it cannot be recovered.
	State *dlmv1.Status
	// Time is the cluster time at the end of the log.
	Time time.Duration
	// Damage lists each problem once. If it is empty, a server would start and serve every file.
	Damage []Damage
}

// File is a data file that the newest snapshot refers to.
type File struct {
	core.FileRecord
	Damaged bool
}

// Damage describes one corruption.
type Damage struct {
	File   string
	Offset int64
	Why    string
	Advice string
}

// Entry is a log entry and its location on disk.
type Entry struct {
	File   string
	Offset int64
	Index  uint64
	Term   uint64
	// Batch is nil for the empty entry of a new term, and for an entry that cannot be decoded. In the
	// latter case Err says why.
	Batch *dlmv1.Batch
	Err   error
}

// place is the location on disk of the newest entry with a given index.
type place struct {
	file   string
	offset int64
}

// Inspect reads the directory, and locks it against servers meanwhile. It passes each log entry to
// visit, unless visit is nil. It returns ErrNoStore, ErrInUse, or an error of the file system.
func Inspect(dir string, visit func(Entry)) (r *Report, err error) {
	unlock, err := osfs.LockToRead(dir)
	if err != nil {
		return nil, err
	}
	defer func() { err = errors.Join(err, unlock()) }()
	fsys := osfs.ReadOnly()
	places := map[uint64]place{}
	in, err := wal.Inspect(fsys, dir, func(rec wal.Record) {
		places[rec.Entry.GetIndex()] = place{rec.File, rec.Offset}
		if visit != nil {
			visit(newEntry(rec))
		}
	})
	if err != nil {
		return nil, err
	}
	r = &Report{Inspection: *in}
	for _, s := range in.Snapshots[max(len(in.Snapshots)-1, 0):] {
		r.damage(s.Err)
	}
	for _, s := range in.Segments {
		r.damage(s.Err)
	}
	r.damage(in.Err)
	if in.Recovered != nil {
		r.restore(dir, in.Recovered, places)
	}
	return r, nil
}

// damage records err, unless an error at the same location is already recorded. Errors without a
// location are compared by their text.
func (r *Report) damage(err error) {
	if err == nil {
		return
	}
	d := Damage{Why: err.Error()}
	if at := (*wal.DamageError)(nil); errors.As(err, &at) {
		d = Damage{at.File, at.Offset, at.Why, at.Advice}
	}
	for _, known := range r.Damage {
		if known.File == d.File && known.Offset == d.Offset && (d.File != "" || known.Why == d.Why) {
			return
		}
	}
	r.Damage = append(r.Damage, d)
}

// restore replays the log into the lock table, and checks the data files that the snapshot refers to.
func (r *Report) restore(dir string, rec *wal.Recovered, places map[uint64]place) {
	held, err := replica.Understand(rec)
	if err != nil {
		r.damage(r.placed(err, rec, places))
		return
	}
	c := held.Core
	c.EachFile(func(f core.FileRecord) {
		if rec.RemovedAt > rec.Snapshot.Index && wal.FileMissing(osfs.ReadOnly(), dir, f.ID) {
			return // it was deleted after the snapshot
		}
		errs := wal.InspectFile(osfs.ReadOnly(), dir, f.ID, f.Length, f.TailCRC)
		for _, err := range errs {
			r.damage(err)
		}
		r.Files = append(r.Files, File{f, len(errs) > 0})
	})
	if err := held.Replay(); err != nil {
		r.damage(err)
		return
	}
	r.State = c.Read(&dlmv1.Read{Op: &dlmv1.Read_GetStatus{GetStatus: &dlmv1.GetStatus{}}}).GetStatus()
	r.Time = time.Duration(c.Now())
	r.State.MemberId, r.State.Term, r.State.SnapshotIndex = rec.Identity.MemberID, rec.HardState.GetTerm(), rec.Snapshot.Index
}

// placed adds a location to an error from replica.Understand: the first entry that cannot be decoded,
// or else the newest snapshot.
func (r *Report) placed(err error, rec *wal.Recovered, places map[uint64]place) error {
	for _, e := range rec.Entries {
		if _, bad := replica.DecodeEntry(e); bad != nil {
			at := places[e.GetIndex()]
			return &wal.DamageError{File: at.file, Offset: at.offset, Why: bad.Error(), Err: bad}
		}
	}
	return &wal.DamageError{File: r.Snapshots[len(r.Snapshots)-1].File, Why: err.Error(), Err: err}
}

func newEntry(rec wal.Record) Entry {
	b, err := replica.DecodeEntry(rec.Entry)
	return Entry{rec.File, rec.Offset, rec.Entry.GetIndex(), rec.Entry.GetTerm(), b, err}
}
