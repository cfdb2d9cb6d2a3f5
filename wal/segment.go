package wal

import (
	"errors"
	"fmt"
	"path"

	"dlm/wal/vfs"
)

// segmentLog is what the log's goroutine owns.
type segmentLog struct {
	active activeSegment
	closed []closedSegment // ascending; before the active one
	hard   hardState
	// lastIndex is the index that an entry may follow. Entries up to the
	// snapshot count as there.
	lastIndex, lastTerm uint64
	buffer              []byte // of the last frame, to be used again
}

// activeSegment is the one that frames are written to. [end, size) is zero
// and durable, so that writing there changes no length and no map of blocks.
type activeSegment struct {
	file   vfs.File
	header segmentHeader
	end    int64
}

type closedSegment struct{ number, lastIndex uint64 }

// Append makes a batch durable, with one sync. An empty batch is
// allowed and writes a mark: recovery can tell a batch that was lost from one
// that was never finished only if a frame follows it.
func (s *Store) Append(b Batch) error {
	if err := s.usable(); err != nil {
		return err
	}
	l := &s.log
	hard, index, term, err := s.checkBatch(b)
	if err != nil {
		return s.fail(err)
	}
	payload := append(l.buffer[:0], make([]byte, frameHeaderSize)...)
	if b.HardState != nil {
		payload = appendHardState(payload, hard)
	}
	for _, e := range b.Entries {
		payload = appendEntry(payload, e)
	}
	l.buffer = payload
	if len(payload) > maxFrameBytes {
		return s.fail(fmt.Errorf("%w: batch of %d bytes, at most %d", ErrUse, len(payload), maxFrameBytes))
	}
	kind := byte(frameBatch)
	if b.Twice {
		kind = frameFirst
	}
	if err := s.writeFrame(payload, kind); err != nil {
		return s.fail(err)
	}
	l.hard, l.lastIndex, l.lastTerm = hard, index, term
	return nil
}

// checkBatch returns what holds after the batch: the hard state, and index and term of the last entry. What it lets through, Open
// will accept.
//
// The snapshot may be another member's, and ahead of the log. Until raft is started anew from it, the log may go on below it.
func (s *Store) checkBatch(b Batch) (hard hardState, index, term uint64, err error) {
	l, covered := &s.log, s.snapIndex.Load()
	hard, index, term = l.hard, l.lastIndex, l.lastTerm
	for _, e := range b.Entries {
		if err := misplaced(e.GetIndex(), max(index, covered), l.hard.commit); err != nil {
			return hard, index, term, fmt.Errorf("%w: %w", ErrUse, err)
		}
		if e.GetIndex() == index+1 && index > covered && e.GetTerm() < term {
			return hard, index, term, fmt.Errorf("%w: entry %d has term %d, but the previous entry has term %d", ErrUse, e.GetIndex(), e.GetTerm(), term)
		}
		index, term = e.GetIndex(), e.GetTerm()
	}
	if b.HardState == nil {
		return hard, index, term, nil
	}
	hard = hardState{b.HardState.GetTerm(), b.HardState.GetVote(), b.HardState.GetCommit()}
	switch old := l.hard; {
	case hard.term < old.term:
		err = fmt.Errorf("%w: term %d after term %d", ErrUse, hard.term, old.term)
	case hard.term == old.term && old.vote != 0 && hard.vote != old.vote:
		err = fmt.Errorf("%w: vote for %x in term %d, which already has a vote for %x", ErrUse, hard.vote, hard.term, old.vote)
	case hard.commit > max(index, covered):
		err = fmt.Errorf("%w: index %d is committed, but the log ends at %d", ErrUse, hard.commit, index)
	}
	return hard, index, term, err
}

// misplaced says why an entry cannot be added to a log that ends with last, and in which nothing up to settled can change any more.
func misplaced(index, last, settled uint64) error {
	if index > last+1 {
		return fmt.Errorf("entry %d leaves a gap: the log ends at %d", index, last)
	}
	if index <= settled {
		return fmt.Errorf("entry %d would replace a committed entry: the log is committed up to %d", index, settled)
	}
	return nil
}

// Seal marks the end of an orderly run, durably: from then on the last batch
// is known to have been whole. What is appended after it takes the mark back.
func (s *Store) Seal() error {
	if err := s.usable(); err != nil {
		return err
	}
	if err := s.writeFrame(make([]byte, frameHeaderSize), frameSeal); err != nil {
		return s.fail(err)
	}
	return nil
}

// writeFrame writes and syncs one frame, or with frameFirst both. b has
// frameHeaderSize free bytes before the payload.
func (s *Store) writeFrame(b []byte, kind byte) error {
	l := &s.log
	length := len(b)
	need := roundUp(int64(length))
	if kind == frameFirst {
		need *= 2
	}
	// The last sector is kept for the end mark.
	if l.active.end+need+sectorSize > l.active.header.size {
		if err := s.rotate(need); err != nil {
			return err
		}
	}
	if end := l.active.end; end < sectorSize || end%sectorSize != 0 || end+need+sectorSize > l.active.header.size {
		panic(broken("a frame of %d bytes is to be written at %d of a segment that has %d", need, end, l.active.header.size))
	}
	b = finishFrame(b, kind, l.active.header.salt, l.active.end)
	if kind == frameFirst {
		first := len(b)
		b = append(b, b...)
		finishFrame(b[first:][:length], frameSecond, l.active.header.salt, l.active.end+int64(first))
	}
	if kind != frameSeal {
		l.buffer = b
	}
	if err := l.active.file.WriteSynced(b, l.active.end); err != nil {
		// Where a file system does not write in place even this may need room. What there is of the frame is written over: by the
		// next one, which begins here.
		return fullError(named(segmentName(s.dir, l.active.header.number), err))
	}
	l.active.end += need
	s.noteRoom()
	return nil
}

// EntryRoom is how many bytes of a segment a batch takes that consists of one entry with so much data.
func EntryRoom(data int) int64 {
	return roundUp(frameHeaderSize + 1 + hardStateSize + entryHeaderSize + int64(data))
}

// noteRoom keeps what Room says: the last sector is for the end mark.
func (s *Store) noteRoom() {
	s.room.Store(max(s.log.active.header.size-s.log.active.end-sectorSize, 0))
}

// rotate makes the next segment the active one. Only when its head is
// durable is the old one marked as ended: a marked one without a successor is
// damage.
//
// The file was made ahead (PrepareSegment), unless the batch is larger or
// comes too soon.
func (s *Store) rotate(need int64) error {
	l := &s.log
	old := l.active
	number := old.header.number + 1
	f, header, err := s.takeNext(number, need)
	if err != nil {
		return err
	}
	if k := len(l.closed); k > 0 && l.closed[k-1].number >= old.header.number {
		panic(broken("segment %d ends after %d", old.header.number, l.closed[k-1].number))
	}
	l.closed = append(l.closed, closedSegment{number: old.header.number, lastIndex: l.lastIndex})
	l.active = activeSegment{file: f, header: header, end: sectorSize}
	s.noteRoom()
	mark := finishFrame(make([]byte, frameHeaderSize), frameEnd, old.header.salt, old.end)
	err = old.file.WriteSynced(mark, old.end)
	if errors.Is(err, vfs.ErrNoSpace) {
		err = nil // it only helps to notice that the successor is missing
	}
	return named(segmentName(s.dir, old.header.number), errors.Join(err, old.file.Close()))
}

// takeNext gives a file of zeros, made ahead or made now, its head and its
// name. If there is no room the log is as it was.
func (s *Store) takeNext(number uint64, need int64) (vfs.File, segmentHeader, error) {
	l := &s.log
	temporaryName := path.Join(s.dir, nextName)
	next := s.next.Load()
	if next != nil && next.size >= 2*sectorSize+need {
		// Until it has another name the file goroutine must not begin one under this.
		defer s.next.Store(nil)
	} else {
		temporaryName = segmentName(s.dir, number)
		size := max(s.segmentBytes, 2*sectorSize+need)
		f, err := blankSegment(s.fs, temporaryName, size)
		if err != nil {
			return nil, segmentHeader{}, err
		}
		next = &nextSegment{file: f, size: size}
	}
	header := segmentHeader{
		version: formatSegment.version, number: number, first: number, salt: saltOf(s.id, number), id: s.id, size: next.size,
		prevEnd: l.active.end, lastIndex: l.lastIndex, lastTerm: l.lastTerm, hard: l.hard,
	}
	_, err := next.file.WriteAt(header.encode(), 0)
	if err == nil {
		err = publish(s.fs, s.dir, temporaryName, segmentName(s.dir, number), next.file)
	}
	if err != nil {
		return nil, header, giveUp(s.fs, temporaryName, next.file, named(segmentName(s.dir, number), err))
	}
	return next.file, header, nil
}

// blankSegment makes the temporary file of a segment, full of zeros.
func blankSegment(fsys vfs.FS, name string, size int64) (vfs.File, error) {
	f, err := createTemporary(fsys, name)
	if err != nil {
		return nil, err
	}
	if err := writeZeros(f, 0, size); err != nil {
		return nil, giveUp(fsys, name, f, named(name, err))
	}
	return f, nil
}

// Cut drops the segments that hold nothing after index, which a durable
// snapshot covers. The active segment stays. The files of the others are set
// aside, for Discard.
//
// A segment also stays for entries that were replaced since: the next one's
// head says after which index it begins, and Open accepts no log that begins
// after the snapshot.
func (s *Store) Cut(index uint64) (aside []string, err error) {
	if err := s.usable(); err != nil {
		return nil, err
	}
	if covered := s.snapIndex.Load(); index > covered {
		return nil, s.fail(fmt.Errorf("%w: cut at %d, the snapshot is at %d", ErrUse, index, covered))
	}
	l := &s.log
	removed := 0
	for _, c := range l.closed {
		if c.lastIndex > index {
			break
		}
		if c.number >= l.active.header.number {
			panic(broken("segment %d is to be removed, and %d is written to", c.number, l.active.header.number))
		}
		name, err := s.setAside(segmentName(s.dir, c.number))
		if err != nil {
			return nil, s.fail(err)
		}
		if name != "" {
			aside = append(aside, name)
		}
		removed++
	}
	if removed == 0 {
		return nil, nil
	}
	l.closed = l.closed[removed:]
	if err := s.fs.SyncDir(s.dir); err != nil {
		return nil, s.fail(err)
	}
	return aside, nil
}
