package space

import (
	"dlm/replica/internal/filequeue"
	"dlm/wal"
)

// Job is a job that a Tracker has added to the file queue.
type Job interface {
	filequeue.Job
	// Done passes the result of a successful run to that tracker.
	Done(s *Tracker)
}

// SegmentJob preallocates a part of the log's next segment.
type SegmentJob struct {
	Full bool // the part did not fit; Run does not return that, so that later jobs still run
}

// Run implements Job.
func (j *SegmentJob) Run(s *wal.Store) error {
	_, err := s.PrepareSegment()
	return filequeue.AbsorbFull(err, &j.Full)
}

// Done implements Job.
func (j *SegmentJob) Done(s *Tracker) { s.preparing, s.noSegment = false, j.Full }

// IsSegmentJob reports whether a job is a SegmentJob.
func IsSegmentJob(j filequeue.Job) bool {
	_, is := j.(*SegmentJob)
	return is
}

// measureJob does nothing. It causes a task, and every task ends by measuring the free space.
type measureJob struct{}

func (measureJob) Run(*wal.Store) error { return nil }

func (measureJob) Done(s *Tracker) { s.measuring = false }
