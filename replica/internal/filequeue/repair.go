package filequeue

import (
	"time"

	dlmv1 "dlm/api/dlm/v1"
	"dlm/core"
	"dlm/replica/internal/repair"
)

// Repair starts to replace the corrupt blocks that a reader has found, with another member's copy. It
// calls resume when the repair has ended, or at the time until, if that is earlier and not 0. It
// returns false if the reader has waited for a repair of the same blocks before.
func (f *Queue) Repair(reader *repair.Reader, file core.FileRecord, until time.Duration, resume func()) bool {
	return f.repairs.Begin(reader, file, until, resume)
}

// Repairing reports whether a repair is in progress.
func (f *Queue) Repairing() bool { return f.repairs.Active() }

// PollRepairs returns the requests for intact blocks that are due.
func (f *Queue) PollRepairs(now time.Duration, others []uint64) []repair.Pull {
	return f.repairs.Poll(now, others)
}

// ReceivePiece queues the write of another member's copy, if a repair has asked for it.
func (f *Queue) ReceivePiece(from uint64, p *dlmv1.PeerPiece) {
	if w := f.repairs.Piece(from, p); w != nil {
		f.Add(w)
	}
}

// RepairCounts returns how many blocks were repaired, and how many repairs have failed.
func (f *Queue) RepairCounts() (blocks, failures uint64) { return f.repairs.Repaired, f.repairs.Failed }
