package replica

import (
	"errors"
	"fmt"
	"slices"
	"time"

	dlmv1 "dlm/api/dlm/v1"
	"dlm/replica/internal/filequeue"
	"dlm/replica/internal/repair"
	"dlm/replica/internal/space"
	"dlm/wal"
)

// FileTask is a list of jobs for the file goroutine.
type FileTask struct {
	task filequeue.Task
	owed uint64 // bytes that data files and snapshots still need; see wal.Store.Expect
}

// FileResult is the outcome of a FileTask.
type FileResult struct{ result filequeue.Result }

// Run performs the task. It blocks for as long as the disk takes.
func (t *FileTask) Run(s *wal.Store) FileResult {
	s.Expect(t.owed)
	return FileResult{t.task.Run(s)}
}

// nodeJob is a file job of a snapshot, a backup or a download.
type nodeJob interface {
	filequeue.Job
	// done passes the result of a successful run to the node.
	done(n *Node)
}

// startFileTask returns the next file task, or nil. retry allows jobs that did not fit before.
func (n *Node) startFileTask(retry bool) *FileTask {
	for _, r := range n.source.Next() {
		n.files.Add(serveJob{r})
	}
	t := n.files.Start(retry, n.stopped)
	if t == nil {
		return nil
	}
	return &FileTask{task: *t, owed: n.space.Owed(n.demand()).Bytes}
}

// FileDone reports the result of the running FileTask.
func (n *Node) FileDone(now time.Duration, res FileResult) {
	n.observeClock(now)
	err := n.files.Finish(res.result, n.fileJobDone)
	if errors.As(err, new(*wal.DamageError)) {
		n.fail(fmt.Errorf("replica: the data files: %w", err)) // the error has its own advice
		return
	} else if err != nil {
		n.fail(fmt.Errorf("replica: the data files: %w; %s", err, diskAdvice))
		return
	}
	if n.files.Full() { // reads would have to wait for writes that do not fit
		for _, r := range n.files.RefuseReads() {
			n.fileJobDone(r)
		}
		if b := n.backups.running; b != nil && b.reading {
			n.backups.refuse(dlmv1.Reason_REASON_DISK_FULL, filequeue.FullDetail)
		}
	}
	n.space.Record(n.demand(), res.result.Space, res.result.FreedSpace)
}

// fileJobDone passes a job's result to the part of the node that waits for it.
func (n *Node) fileJobDone(j filequeue.Job) {
	switch j := j.(type) {
	case *filequeue.Read:
		n.front.FileReadDone(&j.FileRead, j.Answer)
	case *filequeue.Removal:
		n.space.Freed(n.now)
	case space.Job:
		j.Done(n.space)
	case nodeJob:
		j.done(n)
	default:
		panic(broken("nothing waits for a file job of type %T", j))
	}
}

// removeDeletedFiles removes deleted data files from the disk now, if the disk is too full to wait for
// the next snapshot. retry allows another attempt after an incomplete one.
func (n *Node) removeDeletedFiles(retry bool) {
	if !retry || n.stopped {
		return
	}
	blocked := n.log.full || n.noSpaceForSnapshot()
	if blocked && n.files.CanRemove(n.core) {
		n.files.RemoveDeleted(n.applied, n.core, n.backups.keep)
	}
}

// Repair describes an attempt to replace corrupt blocks of a data file with another member's copy.
type Repair = repair.Outcome

// repairFiles advances the repairs in each Flush. In a cluster the ticks provide its timer.
func (n *Node) repairFiles() {
	if !n.files.Repairing() {
		return
	}
	others := slices.Concat(n.members.conf.GetVoters(), n.members.conf.GetLearners())
	others = slices.DeleteFunc(others, func(id uint64) bool { return id == n.cfg.MemberID })
	for _, p := range n.files.PollRepairs(n.now, others) {
		n.sendTo(p.To, &dlmv1.PeerMessage{Pull: p.Pull})
	}
}
