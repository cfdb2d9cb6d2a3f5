package replica

import (
	"errors"
	"fmt"
	"slices"
	"time"

	dlmv1 "dlm/api/dlm/v1"
	"dlm/core"
	"dlm/replica/internal/catchup"
	"dlm/replica/internal/repair"
	"dlm/wal"
)

// fileSide is what the node wants from the file goroutine: the bytes of appends, reads of them, snapshots and backups. A task is a part
// of that, so that nobody waits long behind much of something else.
//
//	jobs       go first; only a repair needs the writes to its file before it
//	source     pieces for other members
//	reads      in order, each behind the writes to its file
//	writes     file by file, so that many small ones to a file share what a file costs
//	backup     behind the writes to its files
//	snapshot   the last part behind all writes that were there when it came: it counts on them
type fileSide struct {
	busy      bool
	jobs      []fileJob
	source    catchup.Source
	repairs   repair.Repairer // with the jobs that wait for them
	reads     []*fileRead
	writes    writeLine
	backup    *backupRead
	snapshot  *snapshotPart
	unwritten int // bytes of the writes that wait or are on their way
	// stuck: a write did not fit. It waits with all others.
	stuck bool
	aside []string // files of the log to be removed, before anything else: that gives room
}

// What one task may hold; at least one of each kind goes.
const (
	taskFiles = 64      // files that are written
	taskBytes = 4 << 20 // of writes, and of reads
)

// recover lets the files that the snapshot counts on be checked before anything else touches them.
func (f *fileSide) recover(c *core.Core) {
	var all fileCheck
	c.EachFile(func(r core.FileRecord) { all = append(all, r) })
	if len(all) > 0 {
		f.jobs = append(f.jobs, all)
	}
}

// write queues the bytes of applied appends. Deleted files go with a later snapshot: until then a restart may still
// count on them.
func (f *fileSide) write(appends []core.FileAppend) {
	for _, a := range appends {
		f.unwritten += len(a.Data)
		f.writes.add(a)
	}
}

// wrote counts bytes that are in their files now.
func (f *fileSide) wrote(bytes int) {
	if f.unwritten -= bytes; f.unwritten < 0 {
		panic(broken("%d bytes were written, %d more than waited", bytes, -f.unwritten))
	}
}

// wants says whether anything is to be done; writes aside: they are in the log.
func (f *fileSide) wants() bool {
	return len(f.jobs)+len(f.reads)+len(f.aside) > 0 || f.backup != nil || f.snapshot != nil
}

// backlog is what the waiting writes cost in bytes: in memory each has some besides its data, and on the disk each file a block at least,
// and a sync.
func (f *fileSide) backlog() int { return f.unwritten + 128*f.writes.n + 4096*len(f.writes.files) }

// start begins a task, if there is one. try: what did not fit may be tried again. A node that stops writes only what somebody still
// wants to read: the rest is in the log, and there may be minutes of it.
func (f *fileSide) start(try, stopped bool) *FileTask {
	for _, r := range f.source.Next() {
		f.jobs = append(f.jobs, serveJob{r})
	}
	waits := !stopped && f.writes.oldest() != nil
	if f.busy || !f.wants() && !waits || f.stuck && !try && len(f.aside) == 0 {
		return nil
	}
	t := &FileTask{aside: f.aside}
	behind := func(id uint64) {
		if w := f.writes.take(id); w != nil {
			t.jobs = append(t.jobs, w)
		}
	}
	for _, j := range f.jobs {
		if r, is := j.(repairJob); is {
			behind(r.File())
		}
		t.jobs = append(t.jobs, j)
	}
	f.aside, f.jobs, f.busy = nil, nil, true
	n := 0
	for bytes := uint64(0); n < len(f.reads) && bytes < taskBytes; n++ {
		r := f.reads[n]
		bytes += r.Bytes
		behind(r.Record.ID)
		t.jobs = append(t.jobs, r)
	}
	f.reads = slices.Delete(f.reads, 0, n)
	if !stopped {
		for files, bytes := 0, 0; files < taskFiles && bytes < taskBytes; files++ {
			w := f.writes.oldest()
			if w == nil {
				break
			}
			for _, op := range w.ops {
				bytes += len(op.Data)
			}
			behind(w.id)
		}
	}
	if b := f.backup; b != nil {
		for _, p := range b.pieces {
			behind(p.record.ID)
		}
		t.jobs = append(t.jobs, b)
		f.backup = nil
	}
	if p := f.snapshot; p != nil {
		if w := f.writes.oldest(); !p.last || w == nil || w.first > p.behind {
			t.jobs = append(t.jobs, p)
			f.snapshot = nil
		}
	}
	return t
}

// FileDone hands back the outcome of the FileTask on its way.
func (n *Node) FileDone(now time.Duration, res FileResult) {
	n.observeClock(now)
	f := &n.files
	if !f.busy {
		panic(broken("the outcome of a task for files, and none is on its way"))
	}
	f.busy = false
	var damage *wal.DamageError
	if errors.As(res.err, &damage) {
		n.fail(fmt.Errorf("replica: the data files: %w", res.err)) // it says what to do
		return
	} else if res.err != nil {
		n.fail(fmt.Errorf("replica: the data files: %w; %s", res.err, diskAdvice))
		return
	}
	for _, j := range res.done {
		j.done(n)
	}
	if f.stuck = len(res.undone) > 0; f.stuck {
		for _, j := range res.undone {
			j.putBack(f)
		}
		// Reads wait behind writes, which do not go on.
		reads := f.reads
		f.reads, f.backup = nil, nil
		for _, r := range reads {
			n.front.FileReadDone(&r.FileRead, &dlmv1.ReadAnswer{Id: r.Answer.GetId(), Reason: dlmv1.Reason_REASON_DISK_FULL, Detail: stuckDetail})
		}
		if b := n.backups.running; b != nil && b.reading {
			n.backups.refuse(dlmv1.Reason_REASON_DISK_FULL, stuckDetail)
		}
	}
	n.spaceFound(res.space, res.gaveRoom)
}

const stuckDetail = "the disk is full, and earlier appends are waiting for space"
