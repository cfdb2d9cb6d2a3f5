package frontend

import (
	dlmv1 "dlm/api/dlm/v1"
	"dlm/core"
)

// defaultReadBytes is the length of a file read that specifies none.
const defaultReadBytes = 64 << 10

// FileRead is a read of a data file's bytes. The node (Host) puts them into Answer.
type FileRead struct {
	Answer        *dlmv1.ReadAnswer
	Record        core.FileRecord
	Offset, Bytes uint64

	conn uint64
}

// serveFileRead has the host add the bytes to a read that the lock table has accepted.
func (f *Frontend) serveFileRead(r readRequest, op *dlmv1.ReadFile, a *dlmv1.ReadAnswer) {
	rec, ok := f.core.File(op.GetFile())
	if !ok {
		panic(broken("the lock table accepted a read of file %q, which does not exist", op.GetFile()))
	}
	if op.GetOffset() >= rec.Length {
		f.conns.read(r.conn, a)
		return
	}
	bytes := op.GetBytes()
	if bytes == 0 {
		bytes = defaultReadBytes
	}
	bytes = min(bytes, rec.Length-op.GetOffset())
	read := FileRead{conn: r.conn, Answer: a, Record: rec, Offset: op.GetOffset(), Bytes: bytes}
	if reason, detail := f.host.ReadFile(read); reason != dlmv1.Reason_REASON_OK {
		f.refuseRead(r, reason, detail)
		return
	}
	f.conns.live[r.conn].reading += int(bytes)
	f.reads.count++
}

// FileReadDone sends the response to a read that Host.ReadFile accepted.
func (f *Frontend) FileReadDone(r *FileRead, a *dlmv1.ReadAnswer) {
	f.reads.finish()
	if c := f.conns.live[r.conn]; c != nil {
		c.reading -= int(r.Bytes)
		if c.reading < 0 {
			panic(broken("connection %d: read %d bytes, which is %d more than were pending",
				r.conn, r.Bytes, -c.reading))
		}
		defer f.resume(c)
	}
	f.conns.read(r.conn, a)
}
