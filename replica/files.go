package replica

import (
	"errors"
	"fmt"
	"slices"
	"time"

	dlmv1 "dlm/api/dlm/v1"
	"dlm/core"
	"dlm/replica/internal/capacity"
	"dlm/replica/internal/catchup"
	"dlm/replica/internal/repair"
	"dlm/wal"
)

// fileState holds the work for the file goroutine. Each FileTask takes a limited amount of every
// kind, so that no kind delays another for long. Within a task the order is:
//
//	removal    frees space for all the rest
//	jobs       a repair follows the pending writes to its file; other jobs need no writes
//	reads      in order of arrival, each after the pending writes to its file
//	writes     file by file, so that small writes to one file share its overhead
//	backup     after the pending writes to its files
//	snapshot   its last part waits for all writes that were queued before it
type fileState struct {
	busy bool // a task is running
	full bool // a job did not fit on the disk; all jobs wait for the next retry

	obsolete []string // log segments to delete before anything else, which frees space
	removal  fileRemoval
	jobs     []fileJob
	reads    []*fileRead
	writes   writeQueue
	backup   *backupRead
	snapshot *snapshotPart

	source    catchup.Source  // other members' requests for pieces, which become jobs
	repairs   repair.Repairer // repairs in progress, and the jobs that wait for them
	unwritten int             // the bytes of the writes that are queued or running
	uncreated int             // how many of those writes may create a file
}

// The limits of one task. It always takes at least one waiting read, and one file's writes.
const (
	taskFiles = 64      // files written
	taskBytes = 4 << 20 // bytes written, and separately bytes read
)

// recover queues the check of the files that the snapshot refers to. It must be the first job.
func (f *fileState) recover(c *core.Core) {
	check := fileCheck{nextFileID: c.NextFileID()}
	c.EachFile(func(r core.FileRecord) { check.files = append(check.files, r) })
	if check.nextFileID > 1 {
		f.jobs = append(f.jobs, check)
	}
}

// write queues the bytes of applied appends. There is no counterpart for deletions: a deleted file
// stays on disk until the next snapshot, or until the disk is full (fileremoval.go).
func (f *fileState) write(appends []core.FileAppend) {
	for _, a := range appends {
		f.unwritten += len(a.Data)
		f.uncreated += capacity.Creates(a)
		f.writes.add(a)
	}
}

// wrote accounts for the appends that a job has written.
func (f *fileState) wrote(w *fileWrites) {
	f.unwritten -= w.written
	f.uncreated -= w.created
	if f.unwritten < 0 {
		panic(broken("wrote %d bytes, which is %d more than were queued", w.written, -f.unwritten))
	}
}

// hasWork reports whether any work other than writes is waiting. Writes can be left undone, because
// the log has their bytes.
func (f *fileState) hasWork() bool {
	return len(f.jobs)+len(f.reads) > 0 || f.backup != nil || f.snapshot != nil || f.freesSpace()
}

// freesSpace reports whether the next task begins by deleting something.
func (f *fileState) freesSpace() bool { return len(f.obsolete) > 0 || f.removal.next != nil }

// backlog estimates the cost of the queued writes, in bytes. Besides its data, each write takes
// some memory, and each file at least a disk block and a sync.
func (f *fileState) backlog() int { return f.unwritten + 128*f.writes.n + 4096*len(f.writes.files) }

// start returns the next file task, or nil. retry allows jobs that did not fit before. A stopping
// node performs only the writes that other jobs need: the rest could take minutes, and are in the
// log.
func (f *fileState) start(retry, stopped bool) *FileTask {
	for _, r := range f.source.Next() {
		f.jobs = append(f.jobs, serveJob{r})
	}
	hasWrites := !stopped && f.writes.oldest() != nil
	if f.busy || !f.hasWork() && !hasWrites {
		return nil
	}
	if f.full && !retry && !f.freesSpace() {
		return nil // there is no reason to expect more space than last time
	}

	t := &FileTask{obsolete: f.obsolete}
	if j := f.removal.next; j != nil {
		t.jobs, f.removal.next = append(t.jobs, j), nil
	}
	for _, j := range f.jobs {
		if r, isRepair := j.(repairJob); isRepair {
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
		for _, p := range b.pieces {
			f.takeWritesTo(t, p.record.ID)
		}
		t.jobs = append(t.jobs, b)
		f.backup = nil
	}
	if p := f.snapshot; p != nil && !f.awaitsWrites(p) {
		t.jobs = append(t.jobs, p)
		f.snapshot = nil
	}
	return t
}

// takeWritesTo moves all queued writes to one file into a task.
func (f *fileState) takeWritesTo(t *FileTask, file uint64) {
	if w := f.writes.take(file); w != nil {
		t.jobs = append(t.jobs, w)
	}
}

// takeReads moves the oldest reads into a task, each after the writes to its file.
func (f *fileState) takeReads(t *FileTask) {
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
func (f *fileState) takeOldestWrites(t *FileTask) {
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
func (f *fileState) awaitsWrites(p *snapshotPart) bool {
	w := f.writes.oldest()
	return p.last && w != nil && w.first <= p.lastWrite
}

// FileDone reports the result of the running FileTask.
func (n *Node) FileDone(now time.Duration, res FileResult) {
	n.observeClock(now)
	f := &n.files
	if !f.busy {
		panic(broken("FileDone was called, but no file task is running"))
	}
	f.busy = false
	var damage *wal.DamageError
	if errors.As(res.err, &damage) {
		n.fail(fmt.Errorf("replica: the data files: %w", res.err)) // the error has its own advice
		return
	} else if res.err != nil {
		n.fail(fmt.Errorf("replica: the data files: %w; %s", res.err, diskAdvice))
		return
	}
	for _, j := range res.done {
		j.done(n)
	}
	f.full = len(res.undone) > 0
	for _, j := range res.undone {
		j.requeue(f)
	}
	if f.full {
		n.refuseFileReads()
	}
	n.recordSpace(res.space, res.freedSpace)
}

// refuseFileReads fails the waiting reads of clients and of a backup. They would have to wait for
// writes that do not fit on the disk.
func (n *Node) refuseFileReads() {
	reads := n.files.reads
	n.files.reads, n.files.backup = nil, nil
	for _, r := range reads {
		a := &dlmv1.ReadAnswer{Id: r.Answer.GetId(), Reason: dlmv1.Reason_REASON_DISK_FULL, Detail: filesFullDetail}
		n.front.FileReadDone(&r.FileRead, a)
	}
	if b := n.backups.running; b != nil && b.reading {
		n.backups.refuse(dlmv1.Reason_REASON_DISK_FULL, filesFullDetail)
	}
}

const filesFullDetail = "the disk is full, and earlier appends are waiting for space"
