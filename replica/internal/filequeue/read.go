package filequeue

import (
	dlmv1 "dlm/api/dlm/v1"
	"dlm/replica/internal/frontend"
	"dlm/replica/internal/repair"
	"dlm/wal"
)

// Read is the file goroutine's job for a client's read of a data file.
type Read struct {
	frontend.FileRead
	reader repair.Reader
}

// Run puts the bytes into the answer.
func (r *Read) Run(s *wal.Store) (err error) {
	r.Answer.Data, err = r.reader.Read(s, repair.Sums(r.Record), r.Offset, r.Bytes)
	return err
}

// completeRead reports whether a read's answer is ready to send. If the read has met corruption, it
// starts a repair instead, after which the read runs again. Corruption that cannot be repaired fails
// this read, but does not stop the node: the log and all other files are still intact.
func (f *Queue) completeRead(r *Read) bool {
	if r.reader.Fault() != nil {
		r.Answer.Data = nil
		if f.Repair(&r.reader, r.Record, 0, func() { f.Add(r) }) {
			return false
		}
		r.Answer.Reason, r.Answer.Detail = dlmv1.Reason_REASON_DAMAGED, r.reader.Detail()
	}
	return true
}

// FullDetail explains why files cannot be read while the queue is Full.
const FullDetail = "the disk is full, and earlier appends are waiting for space"

// RefuseReads drops the waiting BackupJob, and returns the waiting reads with refusals as answers.
func (f *Queue) RefuseReads() []*Read {
	reads := f.reads
	f.reads, f.backup = nil, nil
	for _, r := range reads {
		r.Answer = &dlmv1.ReadAnswer{Id: r.Answer.GetId(), Reason: dlmv1.Reason_REASON_DISK_FULL, Detail: FullDetail}
	}
	return reads
}
