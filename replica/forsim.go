package replica

import (
	"slices"

	"dlm/wal"
)

// What is exported here only the simulator and tests need: they look at what a task is about to do and has done, to place faults and to
// check it. A server gets along without.

// Applied is the log position up to which the lock table has applied the log.
func (n *Node) Applied() uint64 { return n.applied }

// Term is that of the last applied entry: of a node that leads, its own.
func (n *Node) Term() uint64 { return n.term }

// Snapshotting is the log position of the snapshot that is being taken, 0 = none is, and whether some of it is not encoded yet.
// What is applied meanwhile is no part of it.
func (n *Node) Snapshotting() (index uint64, encoding bool) {
	if !n.snap.taking() {
		return 0, false
	}
	return n.snap.of.Index, n.snap.image != nil
}

// ReadsWait says whether reads wait until this node knows that it still leads.
func (n *Node) ReadsWait() bool { return n.front.Load().ReadsWait }

// Indexes are the first and the last log position that the task writes; 0, 0 = none.
func (t *LogTask) Indexes() (first, last uint64) {
	if n := len(t.batch.Entries); n > 0 {
		return t.batch.Entries[0].GetIndex(), t.batch.Entries[n-1].GetIndex()
	}
	return 0, 0
}

// Err is what went wrong, if anything did.
func (r LogResult) Err() error { return r.err }

// Wrote says whether there was a batch and it is durable now.
func (r LogResult) Wrote() bool { return r.wrote && r.err == nil }

// Writes says whether the task writes to a data file.
func (t *FileTask) Writes() bool {
	return slices.ContainsFunc(t.jobs, func(j fileJob) bool {
		_, is := j.(*fileWrites)
		return is
	})
}

// LetsGo says whether the task makes a snapshot durable behind which a file is removed, if it is there.
func (t *FileTask) LetsGo(id uint64) bool {
	return slices.ContainsFunc(t.jobs, func(j fileJob) bool {
		p, is := j.(*snapshotPart)
		return is && p.last && id < p.below && !p.live[id]
	})
}

// Err is why the task failed, nil if it did not.
func (r FileResult) Err() error { return r.err }

// DidNotFit says what the disk had no room for: a write to a file, a snapshot, the log's next segment.
func (r FileResult) DidNotFit() (write, snapshot, segment bool) {
	for _, j := range r.done {
		switch j := j.(type) {
		case *snapshotPart:
			snapshot = j.full
		case *segmentJob:
			segment = j.full
		}
	}
	return len(r.undone) > 0, snapshot, segment
}

// SnapshotPart is the part of a snapshot that the task has written, if it has: its first, its last, one in between, or all.
// A task that stopped before it does not count: the part is in a later task again.
func (r FileResult) SnapshotPart() (part wal.Snapshot, first, last, ok bool) {
	for _, j := range r.done {
		if p, is := j.(*snapshotPart); is && !p.full {
			return p.of, p.first, p.last, true
		}
	}
	return part, false, false, false
}
