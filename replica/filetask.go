package replica

import (
	"errors"
	"fmt"

	"dlm/core"
	"dlm/wal"
)

// FileTask is a list of jobs for the file goroutine.
type FileTask struct {
	obsolete []string // log segments to delete first
	jobs     []fileJob
	owed     uint64 // see wal.Store.Expect
}

// fileJob is one step of a task. The file goroutine owns it while the task runs, and the node
// before and after, so a job can store its result in itself.
//
//	fileCheck      verifies the snapshot's data files at startup
//	removalJob     removes deleted files ahead of the snapshot
//	segmentJob     preallocates a part of the log's next segment
//	measureJob     does nothing, so that its task measures the free space
//	fileRead       reads bytes for a client
//	fileWrites     writes appends to one file
//	backupRead     reads a part of a backup
//	snapshotPart   writes a part of a snapshot
//	serveJob       reads pieces of the snapshot or of files for another member
//	tailJob        writes downloaded bytes that this member's files lack
//	repairJob      overwrites corrupt blocks with another member's copy
//	installJob     saves a downloaded snapshot, which replaces this member's log
type fileJob interface {
	// run performs the job on the file goroutine. After wal.ErrFull, this job and all later ones
	// are requeued. Any other error is fatal.
	run(s *wal.Store) error
	// done passes the result of a successful run to the node.
	done(n *Node)
	// requeue queues the job for a later task.
	requeue(f *fileState)
}

// FileResult is the outcome of a FileTask.
type FileResult struct {
	err        error
	done       []fileJob
	undone     []fileJob // the job that did not fit, and all later ones
	freedSpace bool      // log segments were deleted
	space      wal.Space // measured after the last job
}

// Run performs the task. It blocks for as long as the disk takes.
func (t *FileTask) Run(s *wal.Store) FileResult {
	res := FileResult{done: t.jobs, freedSpace: len(t.obsolete) > 0}
	s.Expect(t.owed)
	res.err = s.Discard(t.obsolete)
	if res.err != nil {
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

// fileCheck verifies the data files that the snapshot refers to, before any other job uses them. It
// also removes those that the snapshot has deleted, which a crash or a download may have left.
type fileCheck struct {
	files      []core.FileRecord
	nextFileID uint64
}

func (c fileCheck) run(s *wal.Store) error {
	live := make(map[uint64]bool, len(c.files))
	for _, r := range c.files {
		if err := s.RecoverFile(r.ID, r.Length, r.TailCRC); err != nil {
			return fmt.Errorf("file %q: %w", r.Name, err)
		}
		live[r.ID] = true
	}
	return s.CollectFiles(c.nextFileID, func(id uint64) bool { return live[id] })
}

func (c fileCheck) done(*Node) {}

func (c fileCheck) requeue(f *fileState) { f.jobs = append(f.jobs, c) }

// segmentJob preallocates a part of the log's next segment.
type segmentJob struct {
	full bool // the part did not fit; run does not return that, so that later jobs still run
}

func (j *segmentJob) run(s *wal.Store) error {
	_, err := s.PrepareSegment()
	return absorbFull(err, &j.full)
}

// absorbFull records whether an error is wal.ErrFull, and returns any other. It is for jobs that
// must not be requeued, or hold up later ones, when they do not fit.
func absorbFull(err error, full *bool) error {
	if *full = errors.Is(err, wal.ErrFull); *full {
		return nil
	}
	return err
}

func (j *segmentJob) done(n *Node) { n.space.preparing, n.space.noSegment = false, j.full }

func (j *segmentJob) requeue(f *fileState) { f.jobs = append(f.jobs, j) }

// measureJob does nothing. It causes a task, and every task ends by measuring the free space.
type measureJob struct{}

func (measureJob) run(*wal.Store) error { return nil }

func (measureJob) done(n *Node) { n.space.measuring = false }

func (j measureJob) requeue(f *fileState) { f.jobs = append(f.jobs, j) }
