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

// done responds. Corruption that cannot be repaired is the reader's answer and no reason to stop: the
// log and all other files are still good.
func (r *fileRead) done(n *Node) {
	if r.reader.Fault() != nil {
		if r.Answer.Data = nil; n.files.repairs.Begin(&r.reader, r.Record, 0, func() { r.putBack(&n.files) }) {
			return
		}
		r.Answer.Reason, r.Answer.Detail = dlmv1.Reason_REASON_DAMAGED, r.reader.Detail()
	}
	n.front.FileReadDone(&r.FileRead, r.Answer)
}

func (r *fileRead) putBack(f *fileSide) { f.reads = append(f.reads, r) }
