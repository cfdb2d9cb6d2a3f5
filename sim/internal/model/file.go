package model

import (
	"cmp"
	"slices"

	dlmv1 "dlm/api/dlm/v1"
)

// File is a file from its creation to its deletion.
type File struct {
	Name, Lock string
	ID         uint64
	Data       []byte
	lengths    []fileLength
	Born, Died uint64 // log indexes; the second is 0 while it exists
}

// fileLength is the file's length from a log index on.
type fileLength struct{ index, length uint64 }

// At returns the file's length at a log index.
func (f *File) At(index uint64) (n uint64) {
	i, found := slices.BinarySearchFunc(f.lengths, index, func(v fileLength, index uint64) int {
		return cmp.Compare(v.index, index)
	})
	for found && i+1 < len(f.lengths) && f.lengths[i+1].index == index {
		i++ // several appends of one entry
	}
	if !found {
		i--
	}
	if i < 0 {
		return 0
	}
	return f.lengths[i].length
}

// Lives reports whether the file exists at a log index.
func (f *File) Lives(index uint64) bool {
	return f.Born <= index && (f.Died == 0 || f.Died > index)
}

func (l *Log) file(name string) *File {
	for i := len(l.Files) - 1; i >= 0; i-- {
		if f := l.Files[i]; f.Name == name && f.Died == 0 {
			return f
		}
	}
	return nil
}

func (l *Log) fileAt(name string, index uint64) *File {
	for _, f := range l.Files {
		if f.Name == name && f.Lives(index) {
			return f
		}
	}
	return nil
}

// FileIDAt returns the ID of the file that had a name at a log index, or 0.
func (l *Log) FileIDAt(name string, index uint64) uint64 {
	if f := l.fileAt(name, index); f != nil {
		return f.ID
	}
	return 0
}

// DeletedAt reports whether the entry at index deleted a file of that name.
func (l *Log) DeletedAt(name string, index uint64) bool {
	return slices.ContainsFunc(l.Files, func(f *File) bool { return f.Name == name && f.Died == index })
}

func (l *Log) append(s *Session, op *dlmv1.Append, a *dlmv1.Answer) {
	l.requireHold(s, "an append", op.GetLock(), op.GetToken(), true)
	f := l.file(op.GetFile())
	if f == nil {
		f = &File{Name: op.GetFile(), Lock: op.GetLock(), ID: uint64(len(l.Files)) + 1, Born: l.Index}
		l.Files = append(l.Files, f)
		l.checkLimit("files", l.liveFiles(), l.limits.GetFiles())
	}
	l.report.Checked("G4")
	l.checkAppendedOnce(op.GetData())
	if f.Lock != op.GetLock() {
		l.report.Fail("G3", "position %d: an append to %q under %q is accepted, the file is bound to %q",
			l.Index, f.Name, op.GetLock(), f.Lock)
	}
	length := uint64(len(f.Data))
	f.Data = append(f.Data, op.GetData()...)
	if a.GetOffset() != length || a.GetLength() != uint64(len(f.Data)) {
		l.report.Fail("G4",
			"position %d: an append of %d bytes to %q is answered offset %d and length %d, the file had %d bytes",
			l.Index, len(op.GetData()), f.Name, a.GetOffset(), a.GetLength(), length)
	}
	f.lengths = append(f.lengths, fileLength{l.Index, uint64(len(f.Data))})
	l.checkLimit("bytes of a file", uint64(len(f.Data)), l.limits.GetFileBytes())
}

func (l *Log) delete(s *Session, op *dlmv1.Delete) {
	l.requireHold(s, "a delete", op.GetLock(), op.GetToken(), true)
	f := l.file(op.GetFile())
	if f == nil || f.Lock != op.GetLock() {
		l.report.Fail("G3", "position %d: a delete of %q under %q is accepted; there is no such file of that lock",
			l.Index, op.GetFile(), op.GetLock())
		return
	}
	f.Died = l.Index
}

// distinctBytes is the length below which two appends may be equal by chance.
const distinctBytes = 12

// checkAppendedOnce checks that no bytes are appended twice (G4). Each call of the workload appends unique bytes,
// so a repetition means that one call took effect under two sequence numbers. In the log those are
// two requests, and only their bytes reveal the duplicate.
func (l *Log) checkAppendedOnce(data []byte) {
	if len(data) < distinctBytes {
		return
	}
	if l.written == nil {
		l.written = map[string]uint64{}
	}
	l.report.Checked("G4 once")
	key := string(data[:min(len(data), 4*distinctBytes)])
	if at, twice := l.written[key]; twice {
		l.report.Fail("G4",
			"position %d: bytes are appended that were appended at position %d: "+
				"one call took effect under two sequences",
			l.Index, at)
	}
	l.written[key] = l.Index
}
