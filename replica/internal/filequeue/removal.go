package filequeue

import (
	"dlm/core"
	"dlm/wal"
)

// A deleted file normally leaves the disk with the next snapshot. But that snapshot needs all earlier
// appends in their files, and on a full disk those may need the deleted file's space. A member in
// that state removes deleted files at once (wal.Store.RemoveDeleted).

// removalState tracks the removals of deleted files ahead of the snapshot.
type removalState struct {
	next    *Removal // for the next file task
	running bool     // a Removal is queued or running
	covered uint64   // Core.DeletedFiles when all of them were last removed
	// index is the highest log index that a removal was based on. An older snapshot lists files that
	// are gone, so other members cannot download it.
	index uint64
}

// Removing reports whether a removal is queued or running.
func (f *Queue) Removing() bool { return f.removal.running }

// RemovedAt returns the highest log index whose deleted files have been removed ahead of a snapshot.
func (f *Queue) RemovedAt() uint64 { return f.removal.index }

// CanRemove reports whether a new removal would find files that the lock table has deleted.
func (f *Queue) CanRemove(table *core.Core) bool {
	return !f.removal.running && table.DeletedFiles() > f.removal.covered
}

// RemoveDeleted removes the files that the lock table at an index has deleted, except those that a
// read still needs, and those that keep adds to the set.
func (f *Queue) RemoveDeleted(index uint64, table *core.Core, keep func(live map[uint64]bool)) {
	j := &Removal{index: index, limit: table.NextFileID(), live: map[uint64]bool{}}
	table.EachFile(func(r core.FileRecord) { j.live[r.ID] = true })
	files := len(j.live)
	keep(j.live)
	for _, r := range f.reads {
		j.live[r.Record.ID] = true
	}
	if len(j.live) == files {
		j.covers = table.DeletedFiles()
	}
	f.removal.next, f.removal.running = j, true
}

// Removal removes deleted files that the durable snapshot may still list: all files whose ID is below
// limit and not in live. The log has deleted them by the given index.
type Removal struct {
	index, limit uint64
	live         map[uint64]bool
	covers       uint64 // Core.DeletedFiles at the index; 0 if some deleted files must stay
	full         bool   // the disk was too full even for the removal
}

// Run removes the files.
func (j *Removal) Run(s *wal.Store) error {
	return AbsorbFull(s.RemoveDeleted(j.index, j.limit, func(id uint64) bool { return j.live[id] }), &j.full)
}

// Removes reports whether the job removes a file, if it exists.
func (j *Removal) Removes(id uint64) bool { return id < j.limit && !j.live[id] }

// Succeeded reports whether a job that has run had the space to do so.
func (j *Removal) Succeeded() bool { return !j.full }

// complete records a removal that has run, and reports whether it has succeeded.
func (r *removalState) complete(j *Removal) bool {
	r.running = false
	if !j.full {
		r.covered, r.index = max(r.covered, j.covers), max(r.index, j.index)
	}
	return !j.full
}
