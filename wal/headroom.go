package wal

import (
	"fmt"

	"dlm/wal/vfs"
)

// Data files and new segments leave some of the disk free, so that the store can always be opened
// again. Open needs one inode, and the space for a copy of the log's last frame (copyLastFrame).

const (
	// recoverySlack is what repeated recoveries need besides the last frame: a header, a sync marker
	// and an end marker for each of three small segments.
	recoverySlack = 10 * sectorSize
	// fileHeadroomInodes is how many inodes new data files leave, for segments and snapshots.
	fileHeadroomInodes = 8
	// segmentHeadroomInodes is how many inodes a new segment leaves, for a snapshot and a recovery.
	segmentHeadroomInodes = 2
	// slotBytes is how much a sidecar can grow when its file is synced.
	slotBytes = 6 * sectorSize
)

// What a data file takes at most besides its contents, and a thousandth of them for checksums.
const (
	FileBytes  = 9 * sectorSize
	FileInodes = 2
)

// headroom returns the bytes that must stay free. They suffice for a frame of a quarter segment.
func headroom(segmentBytes int64) uint64 {
	frame := segmentBytes / 4
	return uint64(frame + min(frame, recoverySlack))
}

// Expect tells the store how many more bytes the caller is bound to write to data files and
// snapshots. New segments leave that space free, because the log can only be compacted after those
// writes. Any goroutine may call it.
func (s *Store) Expect(bytes uint64) { s.expected.Store(bytes) }

// requireFree returns ErrFull unless so much is free.
func (s *Store) requireFree(what string, bytes, inodes uint64) error {
	free, err := s.fs.Free(s.dir)
	if err != nil {
		return err
	}
	if free < bytes {
		return errFewBytes(what, free, bytes)
	}
	if inodes == 0 {
		return nil
	}
	if free, err = vfs.FreeInodes(s.fs, s.dir); err != nil {
		return err
	}
	if free < inodes {
		return fmt.Errorf("%w: %d inodes are free, and %s needs %d", ErrFull, free, what, inodes)
	}
	return nil
}

// segmentNeeds returns how much must be free to add bytes to the log.
func (s *Store) segmentNeeds(bytes int64) uint64 {
	return uint64(bytes) + headroom(s.segmentBytes) + s.expected.Load()
}

func (s *Store) requireFreeForSegment(size int64) error {
	return s.requireFree("a log segment", s.segmentNeeds(size), 1+segmentHeadroomInodes)
}

func (s *Store) requireFreeForFile() error {
	return s.requireFree("a new file", FileBytes+headroom(s.segmentBytes), FileInodes+fileHeadroomInodes)
}

// Reading the free space costs as much as a small write. So if ampleBytes are free besides the
// headroom, uncheckedBytes may be written without reading it, until the next call of Space.
const (
	ampleBytes     = 256 << 20
	uncheckedBytes = 4 << 20
)

func (s *Store) requireFreeForWrite(bytes int) error {
	takes := uint64(roundUp(int64(bytes + bytes/1024)))
	if takes <= s.files.unchecked {
		s.files.unchecked -= takes
		return nil
	}
	s.files.unchecked = 0
	need := takes + uint64(len(s.files.open))*slotBytes + headroom(s.segmentBytes)
	free, err := s.fs.Free(s.dir)
	switch {
	case err != nil:
		return err
	case free < need:
		return errFewBytes("a write", free, need)
	case free-need >= ampleBytes:
		s.files.unchecked = uncheckedBytes
	}
	return nil
}

func errFewBytes(what string, free, need uint64) error {
	return fmt.Errorf("%w: %d bytes are free, and %s needs %d", ErrFull, free, what, need)
}
