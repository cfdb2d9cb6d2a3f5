package replica

import (
	"errors"
	"fmt"

	"dlm/core"
	"dlm/wal"
)

// FileTask is some of what is to be done on the file goroutine, in order.
type FileTask struct {
	aside []string // files of the log to be removed first
	jobs  []fileJob
}

// fileJob is one step of a task. It belongs to the file goroutine while that runs it and to the node before and after, so it holds its own
// outcome.
//
//	fileCheck    the files that the snapshot counts on, at the start
//	segmentJob   a part of the log's next segment
//	measureJob   nothing but a look at the room that is left, as after every task
//	fileRead     an answer's bytes
//	fileWrites   appends to one file
//	backupRead   a part of a backup
//	snapshotPart a part of a snapshot
//	serveJob     pieces of a snapshot or of files, for another member
//	tailJob      bytes of files that this member lacks
//	repairJob    another member's copy of corrupt blocks
//	installJob   the snapshot of another member, in the place of the own log
type fileJob interface {
	// run does it. wal.ErrFull says that it did not fit: it and those behind it are put back. Any other error stops the process.
	run(s *wal.Store) error
	// done tells the node of a run without an error.
	done(n *Node)
	// putBack returns the job to what waits for a task.
	putBack(f *fileSide)
}

// FileResult is the outcome of a FileTask.
type FileResult struct {
	err      error
	done     []fileJob
	undone   []fileJob // from the first one on that did not fit
	gaveRoom bool      // files of the log were removed
	space    wal.Space // that is left
}

// Run does the task. It blocks for as long as the disk takes.
func (t *FileTask) Run(s *wal.Store) FileResult {
	res := FileResult{done: t.jobs, gaveRoom: len(t.aside) > 0}
	if res.err = s.Discard(t.aside); res.err != nil {
		res.done = nil
		return res
	}
	for i, j := range t.jobs {
		err := j.run(s)
		if err == nil {
			continue
		}
		res.done = t.jobs[:i]
		if !errors.Is(err, wal.ErrFull) {
			res.err = err
			return res
		}
		res.undone = t.jobs[i:]
		break
	}
	res.space, res.err = s.Space()
	return res
}

// fileCheck is for the files that the snapshot counts on. It comes before anything else touches them.
type fileCheck []core.FileRecord

func (c fileCheck) run(s *wal.Store) error {
	for _, r := range c {
		if err := s.RecoverFile(r.ID, r.Length, r.TailCRC); err != nil {
			return fmt.Errorf("file %q: %w", r.Name, err)
		}
	}
	return nil
}

func (c fileCheck) done(*Node) {}

func (c fileCheck) putBack(f *fileSide) { f.jobs = append(f.jobs, c) }

// segmentJob makes a part of the log's next segment.
type segmentJob struct{ full bool } // it did not fit, which keeps nothing else waiting

func (j *segmentJob) run(s *wal.Store) error {
	_, err := s.PrepareSegment()
	if j.full = errors.Is(err, wal.ErrFull); j.full {
		return nil
	}
	return err
}

func (j *segmentJob) done(n *Node) { n.space.preparing, n.space.noRoom = false, j.full }

func (j *segmentJob) putBack(f *fileSide) { f.jobs = append(f.jobs, j) }

// measureJob has a task run, which ends with a look at the room that is left.
type measureJob struct{}

func (measureJob) run(*wal.Store) error { return nil }

func (measureJob) done(n *Node) { n.space.measuring = false }

func (j measureJob) putBack(f *fileSide) { f.jobs = append(f.jobs, j) }
