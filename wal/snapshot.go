package wal

import (
	"errors"
	"fmt"
	"hash/crc32"

	"go.etcd.io/raft/v3/raftpb"

	"dlm/wal/vfs"
)

// A snapshot's file; the CRC covers all of it:
//
//	 0       8       12    16              32       40      48     56
//	+-------+-------+-----+---------------+--------+-------+------+-----
//	| magic |version| CRC | cluster id 16 | member | index | term |
//	+-------+-------+-----+---------------+--------+-------+------+-----
//	 56              60              64         +8 each      ...
//	+---------------+---------------+----------------+----------------+
//	| voters, count |      zero     | voters         | data to the end|   version 1
//	+---------------+---------------+----------------+----------------+
//	 56       60           64         68         72      76     80
//	+--------+------------+----------+----------+-------+------+---------+--------+
//	| voters | auto leave | learners | outgoing | next  | zero | members | data   |   version 2
//	| count  | 0 or 1     | count    | count    | count |      | 8 each  |        |
//	+--------+------------+----------+----------+-------+------+---------+--------+
//
// Members are the voters, the learners, the outgoing voters and the next learners, in this order. A server that is alone
// writes version 1, so that an older program can go on from there. A group writes version 2, which programs refuse that know
// nothing of groups.
const (
	snapshotHeaderSize  = 64
	snapshotHeaderSize2 = 80
)

// lists are the lists of members in the order in which they are written.
func (sn *Snapshot) lists() [4]*[]uint64 {
	return [4]*[]uint64{&sn.Voters, &sn.Learners, &sn.VotersOutgoing, &sn.LearnersNext}
}

func (sn *Snapshot) members() (n int) {
	for _, list := range sn.lists() {
		n += len(*list)
	}
	return n
}

// ConfState returns the members as raft has them.
func (sn *Snapshot) ConfState() *raftpb.ConfState {
	return &raftpb.ConfState{
		Voters: sn.Voters, Learners: sn.Learners, VotersOutgoing: sn.VotersOutgoing, LearnersNext: sn.LearnersNext, AutoLeave: new(sn.AutoLeave),
	}
}

// SetConfState takes all members from raft.
func (sn *Snapshot) SetConfState(c *raftpb.ConfState) {
	sn.Voters, sn.Learners, sn.VotersOutgoing, sn.LearnersNext = c.GetVoters(), c.GetLearners(), c.GetVotersOutgoing(), c.GetLearnersNext()
	sn.AutoLeave = c.GetAutoLeave()
}

// encodeSnapshotHead is all that precedes the data, without the CRC.
func encodeSnapshotHead(id Identity, sn Snapshot) []byte {
	f, size := format{formatSnapshot.magic, 1}, snapshotHeaderSize
	if len(sn.Voters) > 1 || sn.members() > len(sn.Voters) || sn.AutoLeave {
		f, size = formatSnapshot, snapshotHeaderSize2
	}
	b := make([]byte, size, size+8*sn.members())
	putFileHeader(b, f)
	id.put(b[16:])
	le.PutUint64(b[40:], sn.Index)
	le.PutUint64(b[48:], sn.Term)
	le.PutUint32(b[56:], uint32(len(sn.Voters)))
	if size == snapshotHeaderSize2 {
		if sn.AutoLeave {
			b[60] = 1
		}
		le.PutUint32(b[64:], uint32(len(sn.Learners)))
		le.PutUint32(b[68:], uint32(len(sn.VotersOutgoing)))
		le.PutUint32(b[72:], uint32(len(sn.LearnersNext)))
	}
	for _, list := range sn.lists() {
		for _, id := range *list {
			b = le.AppendUint64(b, id)
		}
	}
	return b
}

func decodeSnapshot(name string, b []byte) (id Identity, sn Snapshot, err error) {
	version, err := checkFileHeader(name, b, formatSnapshot)
	if err != nil {
		return id, sn, err
	}
	size := snapshotHeaderSize
	if version > 1 {
		size = snapshotHeaderSize2
	}
	if len(b) < size {
		return id, sn, damaged(name, int64(len(b)), "the file is truncated inside its header")
	}
	id = getIdentity(b[16:])
	sn = Snapshot{Index: le.Uint64(b[40:]), Term: le.Uint64(b[48:])}
	counts := [4]uint64{uint64(le.Uint32(b[56:]))}
	if version > 1 {
		sn.AutoLeave = b[60] == 1
		counts = [4]uint64{counts[0], uint64(le.Uint32(b[64:])), uint64(le.Uint32(b[68:])), uint64(le.Uint32(b[72:]))}
	}
	rest := b[size:]
	if all := counts[0] + counts[1] + counts[2] + counts[3]; all > maxMembers || uint64(len(rest)) < 8*all {
		return id, sn, damaged(name, 56, "it has %d members and %d bytes", all, len(b))
	}
	for i, list := range sn.lists() {
		for range counts[i] {
			*list = append(*list, le.Uint64(rest))
			rest = rest[8:]
		}
	}
	sn.Data = rest
	return id, sn, nil
}

// SaveSnapshot makes a snapshot durable at once: BeginSnapshot, its data, and
// FinishSnapshot.
func (s *Store) SaveSnapshot(sn Snapshot) error {
	if err := s.BeginSnapshot(sn); err != nil {
		return err
	}
	return s.FinishSnapshot()
}

// BeginSnapshot begins to write a snapshot, whose data, or the first part of
// it, is sn.Data. One that was begun and not finished is given up. The index
// must not be below that of the last one.
//
// After ErrFull, here and in the two calls that follow, the snapshot is given
// up and the older one stands.
func (s *Store) BeginSnapshot(sn Snapshot) error {
	if err := s.usable(); err != nil {
		return err
	}
	if old := s.snapIndex.Load(); sn.Index < old || sn.members() > maxMembers {
		return s.fail(fmt.Errorf("%w: snapshot at %d with %d members; the last is at %d, at most %d members",
			ErrUse, sn.Index, sn.members(), old, maxMembers))
	}
	if err := s.GiveUpSnapshot(); err != nil {
		return err
	}
	w, err := beginSnapshot(s.fs, s.dir, s.id, sn)
	if err != nil {
		return s.fail(err)
	}
	s.saving = w
	return s.WriteSnapshot(sn.Data)
}

// WriteSnapshot adds to the data of the snapshot that was begun. What it
// writes is synced now and then, so that no later sync, the log's among them,
// finds all of it to be written.
func (s *Store) WriteSnapshot(data []byte) error {
	w, err := s.savingSnapshot()
	if err != nil {
		return err
	}
	if err := w.write(data); err != nil {
		s.saving = nil
		return s.fail(err)
	}
	return nil
}

// FinishSnapshot makes the snapshot durable and removes the older ones. The
// data files that its state counts on have to be synced before (SyncFiles).
func (s *Store) FinishSnapshot() error {
	w, err := s.savingSnapshot()
	if err != nil {
		return err
	}
	s.saving = nil
	if err := w.finish(); err != nil {
		return s.fail(err)
	}
	old := s.snapIndex.Load()
	s.snapIndex.Store(w.index)
	if w.index == old {
		return nil
	}
	// The removal need not be durable: Open removes what is left. But under its own name no snapshot is cut short.
	aside, err := s.setAside(snapshotName(s.dir, old))
	if err == nil {
		err = s.fs.SyncDir(s.dir)
	}
	if err != nil {
		return s.fail(err)
	}
	if aside == "" {
		return nil
	}
	return s.Discard([]string{aside})
}

// GiveUpSnapshot removes what there is of a snapshot that was begun.
func (s *Store) GiveUpSnapshot() error {
	w := s.saving
	if w == nil {
		return nil
	}
	s.saving = nil
	if err := errors.Join(w.file.Close(), s.fs.Remove(w.name+temporary)); err != nil {
		return s.fail(err)
	}
	return nil
}

func (s *Store) savingSnapshot() (*snapshotWriter, error) {
	if err := s.usable(); err != nil {
		return nil, err
	}
	if s.saving == nil {
		return nil, s.fail(fmt.Errorf("%w: no snapshot is in progress", ErrUse))
	}
	return s.saving, nil
}

// snapshotWriter is a snapshot that is being written, under another name:
// under its own a snapshot is never in part.
type snapshotWriter struct {
	fs        vfs.FS
	dir, name string
	file      vfs.File
	index     uint64
	head      []byte // written last, when the CRC is known
	crc       uint32 // so far
	end       int64
	unsynced  int64
}

func beginSnapshot(fsys vfs.FS, dir string, id Identity, sn Snapshot) (*snapshotWriter, error) {
	w := &snapshotWriter{fs: fsys, dir: dir, name: snapshotName(dir, sn.Index), index: sn.Index}
	w.head = encodeSnapshotHead(id, sn)
	w.crc, w.end = headerCRC(w.head), int64(len(w.head))
	f, err := createTemporary(fsys, w.name)
	if err != nil {
		return nil, err
	}
	w.file = f
	return w, nil
}

func (w *snapshotWriter) write(data []byte) error {
	if len(data) == 0 {
		return nil
	}
	if _, err := w.file.WriteAt(data, w.end); err != nil {
		return w.giveUp(err)
	}
	w.crc = crc32.Update(w.crc, castagnoli, data)
	w.end += int64(len(data))
	if w.unsynced += int64(len(data)); w.unsynced < unsyncedMost {
		return nil
	}
	w.unsynced = 0
	if err := w.file.Sync(); err != nil {
		return w.giveUp(err)
	}
	return nil
}

// finish makes the file whole and durable, and only then gives it its name.
func (w *snapshotWriter) finish() error {
	le.PutUint32(w.head[crcAt:], w.crc)
	_, err := w.file.WriteAt(w.head, 0)
	if err == nil {
		err = publish(w.fs, w.dir, w.name, w.name, w.file)
	}
	if err != nil {
		return w.giveUp(err)
	}
	return w.file.Close()
}

func (w *snapshotWriter) giveUp(err error) error {
	return giveUp(w.fs, w.name, w.file, named(w.name, err))
}

// writeSnapshot makes a snapshot's file at once.
func writeSnapshot(fsys vfs.FS, dir string, id Identity, sn Snapshot) error {
	w, err := beginSnapshot(fsys, dir, id, sn)
	if err == nil {
		err = w.write(sn.Data)
	}
	if err == nil {
		err = w.finish()
	}
	return err
}
