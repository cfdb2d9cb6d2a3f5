package replica

import (
	"dlm/core"
	"dlm/replica/backup"
	"dlm/wal"
)

// Survivor is the state of a stopped server, such as a member that has lost its quorum: its snapshot,
// with every entry of its log applied. It may lack committed entries that had not reached this
// member. It may also include entries that were never committed. That is safe, because their
// clients got no response and must allow for either outcome.
type Survivor struct {
	Core *core.Core

	member, term uint64
	onDisk       map[uint64]core.FileRecord // the data files as of the snapshot, by ID
	appended     map[uint64][][]byte        // the log's appends to each file, in order
}

// Survive builds a Survivor from a recovered data directory.
func Survive(rec *wal.Recovered) (*Survivor, error) {
	contents, err := Understand(rec)
	if err != nil {
		return nil, err
	}
	s := &Survivor{
		Core: contents.Core, member: rec.Identity.MemberID, term: lastTerm(rec),
		onDisk: map[uint64]core.FileRecord{}, appended: map[uint64][][]byte{},
	}
	s.Core.EachFile(func(r core.FileRecord) { s.onDisk[r.ID] = r })
	err = contents.replay(func(out core.Output) {
		for _, f := range out.Files {
			s.appended[f.ID] = append(s.appended[f.ID], f.Data)
		}
	})
	return s, err
}

// lastTerm returns the term of the last entry. Unlike the current term, which a vote raises, it tells
// which of several members has the latest writes.
func lastTerm(rec *wal.Recovered) uint64 {
	if n := len(rec.Entries); n > 0 {
		return rec.Entries[n-1].GetTerm()
	}
	return rec.Snapshot.Term
}

// Backup writes the survivor's state in the backup format. It repairs torn writes to data files, as a
// start would, and changes nothing else.
func (s *Survivor) Backup(from *wal.Store, write func([]byte) error) error {
	s.forgetRemovedFiles(from)
	var e backup.Encoder
	if err := write(e.Begin(*newHeader(s.Core, s.member, s.term), s.Core.Backup())); err != nil {
		return err
	}
	writeData := func(data []byte) error { return write(e.Files(data)) }
	var failed error
	s.Core.EachFile(func(r core.FileRecord) {
		if failed == nil {
			failed = s.file(from, s.onDisk[r.ID], s.appended[r.ID], writeData)
		}
	})
	if failed != nil {
		return failed
	}
	return write(e.End())
}

// forgetRemovedFiles leaves out the files that entries beyond this member's log have deleted. A member
// with a full disk may already have removed those, after it learned of the deletion from a snapshot.
func (s *Survivor) forgetRemovedFiles(from *wal.Store) {
	var removed []string
	s.Core.EachFile(func(r core.FileRecord) {
		if s.onDisk[r.ID].Length > 0 && from.RemovedEarly(r.ID) {
			removed = append(removed, r.Name)
		}
	})
	for _, name := range removed {
		s.Core.ForgetFile(name)
	}
}

// file writes one data file: the part that is on disk, and then the log's appends.
func (s *Survivor) file(from *wal.Store, onDisk core.FileRecord, appended [][]byte, write func([]byte) error) error {
	if err := from.RecoverFile(onDisk.ID, onDisk.Length, onDisk.TailCRC); err != nil { // a power cut may have torn its end
		return err
	}
	for at := uint64(0); at < onDisk.Length; {
		data, err := from.ReadFile(onDisk.ID, onDisk.Length, onDisk.TailCRC, at, min(backupJobBytes, onDisk.Length-at))
		if err == nil {
			err = write(data)
		}
		if err != nil {
			return err
		}
		at += uint64(len(data))
	}
	for _, data := range appended {
		if err := write(data); err != nil {
			return err
		}
	}
	return nil
}
