package replica

import (
	"slices"

	"go.etcd.io/raft/v3/raftpb"

	"dlm/replica/internal/filequeue"
	"dlm/replica/internal/space"
	"dlm/wal"
)

// The accessors in this file are for the simulator and tests, which inspect tasks to time their
// faults and to check the results. A server does not need them.

// Applied returns the index of the last applied entry.
func (n *Node) Applied() uint64 { return n.applied }

// Term returns the term of the last applied entry. On a node that is leading, that is its own term.
func (n *Node) Term() uint64 { return n.appliedTerm }

// Snapshotting returns the index of the snapshot in progress (0 = none), and whether a part of it
// has yet to be encoded.
func (n *Node) Snapshotting() (index uint64, encoding bool) {
	if !n.snap.taking() {
		return 0, false
	}
	return n.snap.meta.Index, n.snap.image != nil
}

// ReadsWait reports whether reads are waiting for a quorum to confirm this node's leadership.
func (n *Node) ReadsWait() bool { return n.front.Load().ReadsWait }

// Indexes returns the first and the last index that the task writes; 0, 0 = no entries.
func (t *LogTask) Indexes() (first, last uint64) {
	if n := len(t.batch.Entries); n > 0 {
		return t.batch.Entries[0].GetIndex(), t.batch.Entries[n-1].GetIndex()
	}
	return 0, 0
}

// Entries returns the entries that the task writes. The caller must not modify them.
func (t *LogTask) Entries() []*raftpb.Entry { return t.batch.Entries }

// Err returns the task's error, if any.
func (r LogResult) Err() error { return r.err }

// Wrote reports whether the task has made a batch durable.
func (r LogResult) Wrote() bool { return r.wrote && r.err == nil }

// Writes reports whether the task writes appends to a data file.
func (t *FileTask) Writes() bool { return t.task.Writes() }

// LetsGo reports whether the task deletes the data file, if it exists. A task does that when it
// completes a snapshot, or earlier on a full disk.
func (t *FileTask) LetsGo(id uint64) bool {
	return t.task.Contains(func(j filequeue.Job) bool {
		switch j := j.(type) {
		case *snapshotPart:
			return j.last && id < j.nextFileID && !j.live[id]
		case *filequeue.Removal:
			return j.Removes(id)
		}
		return false
	})
}

// RemovedEarly reports whether the task has removed deleted files ahead of a snapshot.
func (r FileResult) RemovedEarly() bool {
	return slices.ContainsFunc(r.result.Done, func(j filequeue.Job) bool {
		removal, is := j.(*filequeue.Removal)
		return is && removal.Succeeded()
	})
}

// Err returns the task's fatal error, if any.
func (r FileResult) Err() error { return r.result.Err }

// DidNotFit reports what the disk had no space for: a file write, a snapshot, or the log's next
// segment.
func (r FileResult) DidNotFit() (write, snapshot, segment bool) {
	for _, j := range r.result.Done {
		switch j := j.(type) {
		case *snapshotPart:
			snapshot = j.full
		case *space.SegmentJob:
			segment = j.Full
		}
	}
	return r.result.Full(), snapshot, segment
}

// SnapshotPart returns the part of a snapshot that the task has written, if any, and whether it is
// the first or the last one.
func (r FileResult) SnapshotPart() (part wal.Snapshot, first, last, ok bool) {
	for _, j := range r.result.Done {
		if p, is := j.(*snapshotPart); is && !p.full {
			return p.meta, p.first, p.last, true
		}
	}
	return part, false, false, false
}
