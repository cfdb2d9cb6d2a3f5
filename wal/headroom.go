package wal

import (
	"cmp"
	"fmt"

	"dlm/wal/vfs"
)

// Data files and new segments leave some of the disk free, so that the store can always be opened
// again. Open needs one inode, and the space for a copy of the log's last frame (copyLastFrame).
//
// That free space is the headroom. If a full-size segment would not leave it, the log does not stop,
// but makes its next segment shorter. A segment that is already preallocated counts as headroom,
// because Open removes it.

const (
	// recoverySlack is what repeated recoveries need besides the last frame: one sector each for the
	// header, the empty frame after the copy, and the end marker, in each of three small segments.
	recoverySlack = 10 * sectorSize
	// fileHeadroomInodes is how many inodes new data files leave, for segments and snapshots.
	fileHeadroomInodes = 8
	// segmentHeadroomInodes is how many inodes a new segment leaves, for a snapshot and a recovery.
	segmentHeadroomInodes = 2
	// slotBytes is how much a data file's checksum file (sidecar.go) can grow when the data file is
	// synced.
	slotBytes = 6 * sectorSize
)

// The maximum overhead of one data file. Its checksums take another thousandth of its contents.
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

// requireInodes returns ErrFull unless the given number of inodes are free.
func requireInodes(fsys vfs.FS, dir, what string, inodes uint64) error {
	free, err := vfs.FreeInodes(fsys, dir)
	if err == nil && free < inodes {
		return fmt.Errorf("%w: %d inodes are free, and %s needs %d", ErrFull, free, what, inodes)
	}
	return err
}

// shortestSegment returns the least size of a new segment. It holds a frame of a quarter segment.
func shortestSegment(segmentBytes int64) int64 {
	return max(roundUp(segmentBytes/4)+2*sectorSize, minSegmentBytes)
}

// fitSegment returns the size of a new segment, given the bytes that are available for it and the
// headroom. other is the size of the segment before it. The result is 0 if none fits.
func fitSegment(segmentBytes, available, other int64) int64 {
	room, shortest := available-int64(headroom(segmentBytes)), shortestSegment(segmentBytes)
	// Compaction needs a log of two segments, so one segment must not take the space of both.
	if room < shortest || room+other < min(2*shortest, segmentBytes) {
		return 0
	}
	size := min(room, (room+other)/2)
	if size >= segmentBytes {
		return segmentBytes
	}
	size -= segmentBytes / 8 // for appends in flight, and the file system's own blocks
	return max(size-size%sectorSize, shortest)
}

// freeBytes returns the free space, limited so that sums of it cannot overflow.
func freeBytes(fsys vfs.FS, dir string) (int64, error) {
	free, err := fsys.Free(dir)
	return int64(min(free, 1<<60)), err
}

// nextSegmentSize returns the size for the next segment that the free space allows, or 0 if none fits.
// allocated is how many of its bytes are already allocated.
func (s *Store) nextSegmentSize(allocated int64) (int64, error) {
	free, err := freeBytes(s.fs, s.dir)
	return fitSegment(s.segmentBytes, free+allocated-int64(s.expected.Load()), s.activeBytes.Load()), err
}

// sizeNewSegment returns the size of a new segment of at least minSize bytes, or ErrFull.
func (s *Store) sizeNewSegment(minSize int64) (int64, error) {
	size, err := s.nextSegmentSize(0)
	if err != nil {
		return 0, err
	}
	size = max(size, minSize, shortestSegment(s.segmentBytes))
	if err := s.requireFreeForLog(size); err != nil {
		return 0, err
	}
	return size, requireInodes(s.fs, s.dir, "a log segment", 1+segmentHeadroomInodes)
}

// requireFreeForLog returns ErrFull unless the log may grow by the given number of bytes.
func (s *Store) requireFreeForLog(bytes int64) error {
	free, err := s.fs.Free(s.dir)
	need := uint64(bytes) + headroom(s.segmentBytes) + s.expected.Load()
	if err == nil && free < need {
		return errFewBytes("a log segment", free, need)
	}
	return err
}

// borrowHeadroom reports whether a write to a data file may take the given number of bytes from the
// headroom. It may if the preallocated segment can be shortened to give them back. This is needed
// because the log cannot be compacted until its appends have reached their files.
func (s *Store) borrowHeadroom(bytes uint64) bool {
	next := cmp.Or(s.short.lastReserve(), s.next.Load())
	if next == nil || fitSegment(s.segmentBytes, next.size, next.size) == 0 {
		return false
	}
	// The estimate assumes the worst case for each sidecar, so do not shorten the segment for a few
	// sectors.
	if negligible := min(slotBytes, headroom(s.segmentBytes)/4); bytes > negligible {
		next.owesHeadroom.Store(true) // before taken is read: restoreHeadroom uses the opposite order
	}
	return !next.taken.Load()
}

// restoreHeadroom shortens the preallocated segment if the headroom is missing, but not below minSize.
// It returns the size. The log goroutine calls it when it takes the segment, after which data files
// can borrow no more.
func (s *Store) restoreHeadroom(next *nextSegment, minSize int64) (int64, error) {
	next.taken.Store(true)
	if s.short.reserved() > 0 {
		return next.size, nil // a remaining reserve file (short.go) serves as the headroom
	}
	free, err := s.fs.Free(s.dir)
	if err != nil {
		return 0, err
	}
	// If another program has left no space even for a snapshot, keep the segment's size. That program
	// would also take any space that the log frees.
	expected := s.expected.Load()
	crowded := free > expected && free < expected+headroom(s.segmentBytes)
	if !crowded && !next.owesHeadroom.Load() {
		return next.size, nil
	}
	size, err := s.nextSegmentSize(next.size)
	if err != nil {
		return 0, err
	}
	size = min(next.size, max(size, minSize, shortestSegment(s.segmentBytes)))
	return size, next.file.Truncate(size)
}

func (s *Store) requireFreeForFile() error {
	if err := requireInodes(s.fs, s.dir, "a new file", FileInodes+fileHeadroomInodes); err != nil {
		return err
	}
	_, err := s.requireFreeForData("a new file", FileBytes)
	return err
}

// requireFreeForData returns ErrFull unless the data files may grow by the given number of bytes. spare
// is what is then free besides the headroom.
func (s *Store) requireFreeForData(what string, bytes uint64) (spare uint64, err error) {
	free, err := s.fs.Free(s.dir)
	need := bytes + headroom(s.segmentBytes)
	switch {
	case err != nil:
		return 0, err
	case free >= need:
		return free - need, nil
	case free >= bytes && s.borrowHeadroom(need-free):
		return 0, nil
	}
	return 0, errFewBytes(what, free, need)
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
	spare, err := s.requireFreeForData("a write", takes+uint64(len(s.files.open))*slotBytes)
	if spare >= ampleBytes {
		s.files.unchecked = uncheckedBytes
	}
	return err
}

func errFewBytes(what string, free, need uint64) error {
	return fmt.Errorf("%w: %d bytes are free, and %s needs %d", ErrFull, free, what, need)
}
