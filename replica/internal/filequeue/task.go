package filequeue

import (
	"errors"
	"fmt"
	"slices"

	"dlm/core"
	"dlm/wal"
)

// Task is a list of jobs for the file goroutine.
type Task struct {
	obsolete []string // log segments to delete first
	jobs     []Job
}

// Job is one step of a task. The file goroutine owns it while the task runs, and the node
// before and after, so a job can store its result in itself.
type Job interface {
	// Run performs the job on the file goroutine. After wal.ErrFull, this job and all later ones
	// are requeued. Any other error is fatal.
	Run(s *wal.Store) error
}

// SnapshotJob writes a part of a snapshot.
type SnapshotJob interface {
	Job
	// LastWrite returns the serial number (Backlog.Newest) of the last append that must reach its data
	// file before this part is written; 0 = none.
	LastWrite() uint64
}

// BackupJob reads a part of a backup.
type BackupJob interface {
	Job
	// Files returns the IDs of the files that it reads.
	Files() []uint64
}

// Result is the outcome of a Task.
type Result struct {
	Err        error
	Done       []Job
	undone     []Job     // the job that did not fit, and all later ones
	FreedSpace bool      // log segments were deleted
	Space      wal.Space // measured after the last job
}

// Full reports whether a job did not fit, and has held up the later ones.
func (r Result) Full() bool { return len(r.undone) > 0 }

// Contains reports whether any of the task's jobs satisfies a condition.
func (t *Task) Contains(match func(Job) bool) bool { return slices.ContainsFunc(t.jobs, match) }

// Writes reports whether the task writes appends to a data file.
func (t *Task) Writes() bool {
	return t.Contains(func(j Job) bool {
		_, is := j.(*fileWrites)
		return is
	})
}

// Run performs the task. It blocks for as long as the disk takes.
func (t *Task) Run(s *wal.Store) Result {
	res := Result{Done: t.jobs, FreedSpace: len(t.obsolete) > 0}
	unused, err := s.Recycle(t.obsolete)
	if err == nil {
		err = s.Discard(unused)
	}
	res.Err = err
	if res.Err != nil {
		res.Done = nil
		return res
	}
	for i, j := range t.jobs {
		err := j.Run(s)
		if err == nil {
			continue
		}
		res.Done = t.jobs[:i]
		if !errors.Is(err, wal.ErrFull) {
			res.Err = err
			return res
		}
		res.undone = t.jobs[i:]
		break
	}
	res.Space, res.Err = s.Space()
	return res
}

// fileCheck verifies the data files that the snapshot refers to, before any other job uses them. It
// also removes the files that were deleted before the snapshot, which a crash or a download may have
// left.
type fileCheck struct {
	files      []core.FileRecord
	nextFileID uint64
}

func (c fileCheck) Run(s *wal.Store) error {
	live := make(map[uint64]bool, len(c.files))
	for _, r := range c.files {
		if err := s.RecoverFile(r.ID, r.Length, r.TailCRC); err != nil {
			return fmt.Errorf("file %q: %w", r.Name, err)
		}
		live[r.ID] = true
	}
	return s.CollectFiles(c.nextFileID, func(id uint64) bool { return live[id] })
}

// AbsorbFull records whether an error is wal.ErrFull, and returns any other. It is for jobs that
// must not be requeued, or hold up later ones, when they do not fit.
func AbsorbFull(err error, full *bool) error {
	if *full = errors.Is(err, wal.ErrFull); *full {
		return nil
	}
	return err
}
