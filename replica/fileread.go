package replica

import (
	dlmv1 "dlm/api/dlm/v1"
	"dlm/replica/internal/frontend"
	"dlm/replica/internal/repair"
	"dlm/wal"
)

// fileRead is the file goroutine's job for a client's read of a data file.
type fileRead struct {
	frontend.FileRead
	reader repair.Reader
}

func (r *fileRead) run(s *wal.Store) (err error) {
	r.Answer.Data, err = r.reader.Read(s, repair.Sums(r.Record), r.Offset, r.Bytes)
	return err
}

// done sends the response, or starts a repair. Corruption that cannot be repaired fails this read,
// but does not stop the node: the log and all other files are still intact.
func (r *fileRead) done(n *Node) {
	if r.reader.Fault() != nil {
		r.Answer.Data = nil
		if n.files.repairs.Begin(&r.reader, r.Record, 0, func() { r.requeue(&n.files) }) {
			return
		}
		r.Answer.Reason, r.Answer.Detail = dlmv1.Reason_REASON_DAMAGED, r.reader.Detail()
	}
	n.front.FileReadDone(&r.FileRead, r.Answer)
}

func (r *fileRead) requeue(f *fileState) { f.reads = append(f.reads, r) }
