package wal

import (
	"errors"
	"fmt"

	"dlm/wal/vfs"
)

// A member can verify the bytes that it downloads only once it has a whole file. Until a snapshot
// lists them, they are staged: they follow the member's own bytes in the file, but give way to any
// other write there. Staging leaves no mark on disk, because a restart ignores all bytes that the
// snapshot does not list.
//
//	0                      base                  length
//	| written by WriteFile | written by StageFile |

// ErrOvertaken means that a file is not as StageFile's caller has left it, because WriteFile has
// extended it or it was removed.
var ErrOvertaken = errors.New("wal: the staged bytes are out of date")

// ownLength returns a file's length without its staged bytes.
func (v *dataFiles) ownLength(id uint64) uint64 {
	if base, staged := v.beforeStaging[id]; staged {
		return base.length
	}
	return v.length(id)
}

// length returns a file's length, or 0 if it has no state.
func (v *dataFiles) length(id uint64) uint64 {
	if st := v.state[id]; st != nil {
		return st.length
	}
	return 0
}

// StageFile writes downloaded bytes at offset. base is the file's length without staged bytes. At
// offset base it discards what was staged before, even if data is empty. Any other offset must be
// the end of the staged bytes. After ErrFull none of data is staged.
func (s *Store) StageFile(id, base, offset uint64, data []byte) error {
	if err := s.usable(); err != nil {
		return err
	}
	if s.files.early.covers(id) {
		return nil
	}
	if s.files.ownLength(id) != base || offset != base && offset != s.files.length(id) {
		return fmt.Errorf("%w: file %016x", ErrOvertaken, id)
	}
	if err := s.stageFile(id, base, offset, data); err != nil {
		return s.fail(err)
	}
	return nil
}

func (s *Store) stageFile(id, base, offset uint64, data []byte) error {
	if offset > base {
		return s.extendFile(id, offset, data)
	}
	if err := s.discardStaged(id); err != nil || len(data) == 0 {
		return err
	}
	before := fileState{crc: blockSeed(id, 0)}
	if st := s.files.state[id]; st != nil {
		before = *st
	}
	err := s.extendFile(id, offset, data)
	if err == nil {
		s.files.beforeStaging[id] = before
	}
	return err
}

// HasStaged reports whether a file still has the bytes that were staged from base up to length, or
// needs none because RemoveDeleted has removed it.
func (s *Store) HasStaged(id, base, length uint64) bool {
	v := &s.files
	return v.early.covers(id) || v.ownLength(id) == base && v.length(id) == length
}

// KeepStaged makes all staged bytes part of their files, so that WriteFile skips them. Call it as
// soon as the durable snapshot lists them.
func (s *Store) KeepStaged() { clear(s.files.beforeStaging) }

// discardStaged takes a file back to its own bytes. It needs no space, and reads nothing, so neither a
// full disk nor a corrupt block can stop it.
//
// The file's checksum file holds spare copies of its last sector (the slots in sidecar.go). Those may
// now describe the discarded bytes, and then do not protect the sector that the next write may tear. So
// the file gets the state that it has after a restart, in which the next write replaces the checksum
// file first (adopt).
func (s *Store) discardStaged(id uint64) error {
	v := &s.files
	before, staged := v.beforeStaging[id]
	if !staged {
		return nil
	}
	o := v.open[id]
	if o == nil {
		var err error
		if o, err = s.openPair(id); err != nil {
			return s.openError(id, err)
		}
	}
	delete(v.open, id)
	if err := errors.Join(o.cutAndSync(before.length, v.length(id)), o.close()); err != nil {
		return withName(fileName(s.dir, id), err)
	}
	v.forget(id)
	v.bytes += before.length
	v.state[id] = &fileState{length: before.length, crc: before.crc, inherited: true, discarded: true}
	return nil
}

// cutAndSync truncates a file of the given length to the bytes to keep, rounded up to a whole sector,
// and syncs it. Truncating within a sector would rewrite that sector.
func (o *openFile) cutAndSync(keep, length uint64) error {
	if end := (keep + sectorSize - 1) / sectorSize * sectorSize; end < length {
		// If even this needs space, adopt does it later.
		if err := o.data.Truncate(int64(end)); err != nil && !errors.Is(err, vfs.ErrNoSpace) {
			return err
		}
	}
	return errors.Join(o.data.Sync(), o.sidecar.Sync())
}
