// Package filequeue schedules a member's disk work other than the writes to its log. It owns the appends
// that have yet to reach their data files, clients' reads of those files, their repair, and their
// removal from a full disk. Other parts of the node add jobs of their own.
//
// The node's goroutine fills a Queue, and takes one Task at a time from Start. The file goroutine runs
// the task, and the node passes its Result to Finish.
package filequeue

import (
	"fmt"
	"slices"

	"dlm/core"
	"dlm/replica/internal/capacity"
	"dlm/replica/internal/repair"
)

// Queue holds the work for the file goroutine. Each Task takes a limited amount of every
// kind, so that no kind delays another for long. Within a task the order is:
//
//	removal    frees space for all the rest
//	jobs       a repair follows the pending writes to its file; other jobs need no writes
//	reads      in order of arrival, each after the pending writes to its file
//	writes     file by file, so that small writes to one file share its overhead
//	backup     after the pending writes to its files
//	snapshot   its last part waits for all writes that were queued before it
type Queue struct {
	busy bool // a task is running
	sole Job  // its job, if it has only one
	full bool // a job did not fit on the disk; all jobs wait for the next retry

	obsolete []string // log segments to delete before anything else, which frees space
	removal  removalState
	jobs     []Job
	reads    []*Read
	writes   writeQueue
	backup   BackupJob
	snapshot SnapshotJob

	repairs   repair.Repairer // repairs in progress, and the jobs that wait for them
	unwritten int             // the bytes of the writes that are queued or running
	uncreated int             // how many of those writes may create a file
}

// The limits of one task. It always takes at least one waiting read, and one file's writes.
const (
	taskFiles = 64      // files written
	taskBytes = 4 << 20 // bytes written, and separately bytes read
)

// New returns the queue of a member that has loaded a snapshot. Its first job checks that snapshot's
// files. removedAt is the log index up to which deleted files may already be gone
// (wal.Recovered.RemovedAt). observe, if not nil, is told of each repair.
func New(c *core.Core, removedAt uint64, observe func(repair.Outcome)) *Queue {
	f := &Queue{}
	f.writes.init()
	f.removal.index, f.repairs.Observe = removedAt, observe
	check := fileCheck{nextFileID: c.NextFileID()}
	c.EachFile(func(r core.FileRecord) { check.files = append(check.files, r) })
	if check.nextFileID > 1 {
		f.jobs = append(f.jobs, check)
	}
	return f
}

// Add queues a job. A SnapshotJob or a BackupJob replaces any other of its kind that is waiting.
func (f *Queue) Add(j Job) {
	switch j := j.(type) {
	case *Removal:
		f.removal.next = j
	case *Read:
		f.reads = append(f.reads, j)
	case *fileWrites: // the rest of a job that did not fit
		f.wrote(j)
		f.writes.requeue(j)
	case BackupJob:
		f.backup = j
	case SnapshotJob:
		f.snapshot = j
	default:
		f.jobs = append(f.jobs, j)
	}
}

// CancelSnapshot removes the waiting SnapshotJob, and reports whether there was one.
func (f *Queue) CancelSnapshot() bool {
	waited := f.snapshot != nil
	f.snapshot = nil
	return waited
}

// Discard queues the deletion of dropped log segments, and reports whether any are waiting.
func (f *Queue) Discard(segments []string) (waiting bool) {
	f.obsolete = append(f.obsolete, segments...)
	return len(f.obsolete) > 0
}

// TakeDiscarded returns the segments that await deletion, which the caller must then delete itself.
func (f *Queue) TakeDiscarded() (segments []string) {
	segments, f.obsolete = f.obsolete, nil
	return segments
}

// Busy reports whether a task is running.
func (f *Queue) Busy() bool { return f.busy }

// RunsOnly reports whether a task is running, and has one job that satisfies a condition.
func (f *Queue) RunsOnly(match func(Job) bool) bool { return f.sole != nil && match(f.sole) }

// Full reports whether a job of the last task did not fit on the disk.
func (f *Queue) Full() bool { return f.full }

// Write queues the bytes of applied appends. There is no counterpart for deletions: a deleted file
// stays on disk until the next snapshot, or until the disk is full (removal.go).
func (f *Queue) Write(appends []core.FileAppend) {
	for _, a := range appends {
		f.unwritten += len(a.Data)
		f.uncreated += capacity.Creates(a)
		f.writes.add(a)
	}
}

// wrote accounts for the appends that a job has written.
func (f *Queue) wrote(w *fileWrites) {
	f.unwritten -= w.written
	f.uncreated -= w.created
	if f.unwritten < 0 {
		panic(broken("wrote %d bytes, which is %d more than were queued", w.written, -f.unwritten))
	}
}

// HasWork reports whether any work other than writes is waiting. Writes can be left undone, because
// the log has their bytes.
func (f *Queue) HasWork() bool {
	return len(f.jobs)+len(f.reads) > 0 || f.backup != nil || f.snapshot != nil || f.freesSpace()
}

// freesSpace reports whether the next task begins by deleting something.
func (f *Queue) freesSpace() bool { return len(f.obsolete) > 0 || f.removal.next != nil }

// Backlog describes the appends that have not reached their files.
type Backlog struct {
	Appends, Files  int    // those that are queued
	Bytes, NewFiles int    // also those of the running task
	Newest          uint64 // the serial number of the last append, written or not
}

// Backlog returns the current backlog.
func (f *Queue) Backlog() Backlog {
	return Backlog{
		Appends: f.writes.n, Files: len(f.writes.files),
		Bytes: f.unwritten, NewFiles: f.uncreated, Newest: f.writes.last,
	}
}

// Cost estimates the cost of the writes, in bytes. Besides its data, each write takes some memory,
// and each file at least a disk block and a sync.
func (b Backlog) Cost() int { return b.Bytes + 128*b.Appends + 4096*b.Files }

// Start returns the next file task, or nil. retry allows jobs that did not fit before. A stopping
// node performs only the writes that other jobs need: the rest could take minutes, and are in the
// log.
func (f *Queue) Start(retry, stopped bool) *Task {
	hasWrites := !stopped && f.writes.oldest() != nil
	if f.busy || !f.HasWork() && !hasWrites {
		return nil
	}
	if f.full && !retry && !f.freesSpace() {
		return nil // there is no reason to expect more space than last time
	}

	t := &Task{obsolete: f.obsolete}
	if j := f.removal.next; j != nil {
		t.jobs, f.removal.next = append(t.jobs, j), nil
	}
	for _, j := range f.jobs {
		if r, isRepair := j.(*repair.Write); isRepair {
			f.takeWritesTo(t, r.File())
		}
		t.jobs = append(t.jobs, j)
	}
	f.obsolete, f.jobs, f.busy = nil, nil, true
	f.takeReads(t)
	if !stopped {
		f.takeOldestWrites(t)
	}
	if b := f.backup; b != nil {
		for _, file := range b.Files() {
			f.takeWritesTo(t, file)
		}
		t.jobs = append(t.jobs, b)
		f.backup = nil
	}
	if p := f.snapshot; p != nil && !f.awaitsWrites(p) {
		t.jobs = append(t.jobs, p)
		f.snapshot = nil
	}
	if len(t.jobs) == 1 {
		f.sole = t.jobs[0]
	}
	return t
}

// takeWritesTo moves all queued writes to one file into a task.
func (f *Queue) takeWritesTo(t *Task, file uint64) {
	if w := f.writes.take(file); w != nil {
		t.jobs = append(t.jobs, w)
	}
}

// takeReads moves the oldest reads into a task, each after the writes to its file.
func (f *Queue) takeReads(t *Task) {
	n := 0
	for bytes := uint64(0); n < len(f.reads) && bytes < taskBytes; n++ {
		r := f.reads[n]
		bytes += r.Bytes
		f.takeWritesTo(t, r.Record.ID)
		t.jobs = append(t.jobs, r)
	}
	f.reads = slices.Delete(f.reads, 0, n)
}

// takeOldestWrites moves the writes to the files that have waited longest into a task.
func (f *Queue) takeOldestWrites(t *Task) {
	for files, bytes := 0, 0; files < taskFiles && bytes < taskBytes; files++ {
		w := f.writes.oldest()
		if w == nil {
			break
		}
		for _, op := range w.ops {
			bytes += len(op.Data)
		}
		f.takeWritesTo(t, w.id)
	}
}

// awaitsWrites reports whether a part would complete a snapshot that refers to unwritten bytes.
func (f *Queue) awaitsWrites(p SnapshotJob) bool {
	w := f.writes.oldest()
	return w != nil && w.first <= p.LastWrite()
}

// Finish ends the running task, and returns its fatal error, if any. It calls done, in order, for
// each completed job that came from Add, and for each Removal that has freed space. Jobs that did not
// fit are queued again.
func (f *Queue) Finish(res Result, done func(Job)) error {
	if !f.busy {
		panic(broken("FileDone was called, but no file task is running"))
	}
	f.busy, f.sole = false, nil
	if res.Err != nil {
		return res.Err
	}
	for _, j := range res.Done {
		if f.complete(j) {
			done(j)
		}
	}
	f.full = len(res.undone) > 0
	for _, j := range res.undone {
		f.Add(j)
	}
	return nil
}

// complete records a job that has run, and reports whether its result concerns the caller.
func (f *Queue) complete(j Job) bool {
	switch j := j.(type) {
	case fileCheck:
	case *fileWrites:
		if len(j.ops) > 0 {
			panic(broken("file %d: a completed job has left %d appends unwritten", j.id, len(j.ops)))
		}
		f.wrote(j)
	case *repair.Write:
		f.repairs.Written(j)
	case *Removal:
		return f.removal.complete(j)
	case *Read:
		return f.completeRead(j)
	default:
		return true
	}
	return false
}

// broken returns the panic value for a violated invariant.
func broken(format string, args ...any) error {
	return fmt.Errorf("replica: broken invariant: %s", fmt.Sprintf(format, args...))
}
