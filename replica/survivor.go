package replica

import (
	"time"

	dlmv1 "dlm/api/dlm/v1"
	"dlm/core"
	"dlm/replica/backup"
	"dlm/wal"
)

// Survivor is all that a member has whose group has lost its majority for good: the snapshot, and every entry of the log. What was
// acknowledged is on the disks of a majority, and so not always on this one. An entry at the log's end may never have been acknowledged: its
// client was told nothing, so it may count.
type Survivor struct {
	Core *core.Core

	member, term uint64
	had          map[uint64]core.FileRecord // what the snapshot's files have on the disk
	grown        map[uint64][][]byte        // what the log adds to each, in order
}

// Survive reads what the data directory held.
func Survive(rec *wal.Recovered) (*Survivor, error) {
	held, err := Understand(rec)
	if err != nil {
		return nil, err
	}
	s := &Survivor{
		Core: held.Core, member: rec.Identity.MemberID, term: max(rec.HardState.GetTerm(), rec.Snapshot.Term),
		had: map[uint64]core.FileRecord{}, grown: map[uint64][][]byte{},
	}
	s.Core.EachFile(func(r core.FileRecord) { s.had[r.ID] = r })
	err = held.replay(func(out core.Output) {
		for _, f := range out.Files {
			s.grown[f.ID] = append(s.grown[f.ID], f.Data)
		}
	})
	return s, err
}

// LongestTTL is that of the sessions that it knows.
func (s *Survivor) LongestTTL() (longest time.Duration) {
	for after, more := uint64(0), true; more; {
		a := s.Core.Read(&dlmv1.Read{Op: &dlmv1.Read_ListSessions{ListSessions: &dlmv1.ListSessions{After: after}}})
		for _, x := range a.GetSessions() {
			longest = max(longest, time.Duration(x.GetTtlNanos()))
			after = x.GetSession()
		}
		more = a.GetMore() && len(a.GetSessions()) > 0
	}
	return longest
}

// Backup writes it as a backup, whose reader verifies it. The directory stays as it is.
func (s *Survivor) Backup(from *wal.Store, write func([]byte) error) error {
	var e backup.Encoder
	if err := write(e.Begin(*newHeader(s.Core, s.member, s.term), s.Core.Backup())); err != nil {
		return err
	}
	var failed error
	s.Core.EachFile(func(r core.FileRecord) {
		if failed == nil {
			failed = s.file(from, s.had[r.ID], s.grown[r.ID], func(data []byte) error { return write(e.Files(data)) })
		}
	})
	if failed != nil {
		return failed
	}
	return write(e.End())
}

func (s *Survivor) file(from *wal.Store, had core.FileRecord, grown [][]byte, write func([]byte) error) error {
	for at := uint64(0); at < had.Length; {
		data, err := from.ReadFile(had.ID, had.Length, had.TailCRC, at, min(backupJobBytes, had.Length-at))
		if err == nil {
			err = write(data)
		}
		if err != nil {
			return err
		}
		at += uint64(len(data))
	}
	for _, data := range grown {
		if err := write(data); err != nil {
			return err
		}
	}
	return nil
}
