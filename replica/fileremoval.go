package replica

import (
	"dlm/core"
	"dlm/wal"
)

// A deleted file normally leaves the disk with the next snapshot. But that snapshot needs all earlier
// appends in their files, and on a full disk those may need the deleted file's space. A member in
// that state removes deleted files at once (wal.Store.RemoveDeleted).

// fileRemoval tracks the removals of deleted files ahead of the snapshot.
type fileRemoval struct {
	next    *removalJob // for the next file task
	running bool        // a removalJob is queued or running
	covered uint64      // Core.DeletedFiles when all of them were last removed
	// index is the highest that a removal was based on. An older snapshot lacks some of its files,
	// so other members cannot download it.
	index uint64
}

// removeDeletedFiles starts a removal if the disk is too full for the normal way. retry allows
// another attempt after an incomplete one.
func (n *Node) removeDeletedFiles(retry bool) {
	r := &n.files.removal
	if !retry || r.running || n.stopped {
		return
	}
	blocked := n.log.full || n.noSpaceForSnapshot()
	if blocked && n.core.DeletedFiles() > r.covered {
		n.removeAllBut(n.applied, n.core)
	}
}

// removeAllBut removes the files that the lock table at an index has deleted, except those that a
// read or a backup still needs.
func (n *Node) removeAllBut(index uint64, table *core.Core) {
	j := &removalJob{index: index, limit: table.NextFileID(), live: map[uint64]bool{}}
	table.EachFile(func(r core.FileRecord) { j.live[r.ID] = true })
	files := len(j.live)
	n.backups.keep(j.live)
	for _, r := range n.files.reads {
		j.live[r.Record.ID] = true
	}
	if len(j.live) == files {
		j.covers = table.DeletedFiles()
	}
	n.files.removal.next, n.files.removal.running = j, true
}

// removalJob removes deleted files that the durable snapshot may still list.
type removalJob struct {
	index, limit uint64
	live         map[uint64]bool
	covers       uint64 // the number of deleted files; 0 if some of them have to stay
	full         bool   // not even the removal had space
}

func (j *removalJob) run(s *wal.Store) error {
	return absorbFull(s.RemoveDeleted(j.index, j.limit, func(id uint64) bool { return j.live[id] }), &j.full)
}

func (j *removalJob) done(n *Node) {
	r := &n.files.removal
	r.running = false
	if !j.full {
		r.covered, r.index = max(r.covered, j.covers), max(r.index, j.index)
		n.space.retryAt = n.now
	}
}

func (j *removalJob) requeue(f *fileState) { f.removal.next = j }
