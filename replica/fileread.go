package replica

import (
	"errors"

	dlmv1 "dlm/api/dlm/v1"
	"dlm/replica/internal/frontend"
	"dlm/wal"
)

// fileRead is the file goroutine's job for a client's read of a data file.
type fileRead struct{ frontend.FileRead }

// run reads; damage (bytes that cannot be read among it) is the reader's answer and no reason to stop: the log and all
// other files are still good.
func (r *fileRead) run(s *wal.Store) error {
	data, err := s.ReadFile(r.Record.ID, r.Record.Length, r.Record.TailCRC, r.Offset, r.Bytes)
	var damage *wal.DamageError
	if errors.As(err, &damage) {
		r.Answer.Reason, r.Answer.Detail = dlmv1.Reason_REASON_DAMAGED, err.Error()
	} else if err != nil {
		return err
	}
	r.Answer.Data = data
	return nil
}

func (r *fileRead) done(n *Node) { n.front.FileReadDone(&r.FileRead, r.Answer) }

func (r *fileRead) putBack(f *fileSide) { f.reads = append(f.reads, r) }

// refuseFileReads answers the reads that cannot be served because writes do not go on.
func (n *Node) refuseFileReads(reason dlmv1.Reason, detail string) {
	reads := n.files.reads
	n.files.reads = nil
	for _, r := range reads {
		n.front.FileReadDone(&r.FileRead, &dlmv1.ReadAnswer{Id: r.Answer.GetId(), Reason: reason, Detail: detail})
	}
}
