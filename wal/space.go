package wal

import (
	"errors"
	"fmt"
	"path"
	"sync/atomic"

	"dlm/wal/vfs"
)

// ErrFull means that a call failed for lack of disk space. The call had no effect, and may be
// repeated when there is space. ErrFull never breaks the store.
//
// Space can run out when a file is created or grows. With copy-on-write (btrfs, ZFS, or a file that
// shares blocks with a copy), an overwrite can fail too. A failed sync always breaks the store,
// whatever its error code.
var ErrFull = errors.New("wal: the disk is full")

// Space describes the remaining disk space.
type Space struct {
	Free   uint64 // bytes available in the file system
	Inodes uint64 // inodes available in it
	// Log is the number of bytes of frames that fit before another segment must be allocated.
	Log int64
	// Ready reports that the next segment is preallocated.
	Ready bool
	// Unprepared is how many of the free bytes that segment, with any reserve files (short.go), is
	// still going to take.
	Unprepared uint64
	// Files is the number of data files that were written or recovered in this run and still exist.
	// FileBytes is the sum of their lengths.
	Files     int
	FileBytes uint64
}

// Space returns the remaining disk space. If that is short, it first frees the dropped segments that
// Recycle has kept for reuse. Only the file goroutine may call it.
func (s *Store) Space() (Space, error) {
	s.files.unchecked = 0
	free, err := s.fs.Free(s.dir)
	if err != nil {
		return Space{}, err
	}
	inodes, err := vfs.FreeInodes(s.fs, s.dir)
	if err != nil {
		return Space{}, err
	}
	if s.short.keepsSpaceThatIsShort(free, inodes, s.expected.Load()) {
		if err := s.short.freeUsed(); err != nil {
			return Space{}, s.fail(err)
		}
		return s.Space()
	}
	found := Space{Free: free, Inodes: inodes, Files: len(s.files.state), FileBytes: s.files.bytes}
	found.Log, found.Ready = s.Room()
	switch n := s.preparing; {
	case n != nil:
		found.Unprepared = uint64(n.size - n.filled)
	case found.Ready:
	case s.short.reserved() > 0:
		found.Unprepared = uint64(s.short.unprepared(s.activeBytes.Load()))
	default:
		found.Unprepared = uint64(s.segmentBytes)
	}
	return found, nil
}

// Room returns Space.Log and Space.Ready without disk access. Any goroutine may call it.
func (s *Store) Room() (log int64, ready bool) {
	log = s.room.Load() + s.short.room()
	if next := s.next.Load(); next != nil {
		return log + next.size - 2*sectorSize, true
	}
	return log, s.short.ready()
}

// nextSegment is a preallocated file. The file goroutine passes one
// to the log goroutine through Store.next or shortSegments.
type nextSegment struct {
	name         string // without the suffix of temporary files
	file         vfs.File
	filled, size int64
	reuses       uint64 // the dropped segment whose old frames fill the file; 0 = zeros

	owesHeadroom atomic.Bool // data files have used the space kept for recovery (headroom.go)
	taken        atomic.Bool // the log goroutine is making it the active segment
}

// nextName names the preallocated segment's temporary file, since its number is not known yet.
const nextName = "next"

// maxUnsyncedBytes is how much the file goroutine writes to one file between syncs, because the
// log's syncs queue behind them. A log sync takes 0.1 ms alone, up to 1 ms behind syncs of 256 KiB,
// and 6 to 11 ms behind syncs of 4 MiB, which have hardly more throughput.
const maxUnsyncedBytes = 256 << 10

// preparePart returns the bytes that one call of PrepareSegment writes. Small parts let the file
// goroutine do other work in between.
func preparePart(size int64) int64 { return roundUp(min(max(size/16, 16<<10), maxUnsyncedBytes)) }

// PrepareSegment durably preallocates one part of the next segment, so that Append does not have to.
// It reports whether the segment is complete. Only the file goroutine may call it.
func (s *Store) PrepareSegment() (done bool, err error) {
	if err := s.usable(); err != nil {
		return false, err
	}
	if _, ready := s.Room(); ready {
		return true, nil
	}
	done, err = s.prepare()
	if err != nil {
		return false, s.fail(err)
	}
	return done, nil
}

func (s *Store) prepare() (done bool, err error) {
	if s.preparing == nil {
		provided, err := s.short.prepare(s.activeBytes.Load(), s.expected.Load())
		if provided || err != nil {
			return s.short.ready(), err
		}
	}
	return s.prepareFullSize()
}

func (s *Store) prepareFullSize() (done bool, err error) {
	name := path.Join(s.dir, nextName)
	n := s.preparing
	if n == nil {
		// A partial segment is useless, and takes space that other files may need.
		size, err := s.sizeNewSegment(0)
		if err != nil {
			return false, err
		}
		f, err := createTemporary(s.fs, name)
		if err != nil {
			return false, err
		}
		n = &nextSegment{name: name, file: f, size: size}
		s.preparing = n
	}
	err = s.requireFreeForLog(n.size - n.filled) // data files may have grown meanwhile
	if err == nil {
		err = n.fillPart()
	}
	if err != nil {
		s.preparing = nil
		return false, abortTemporary(s.fs, name, n.file, err)
	}
	if n.filled < n.size {
		return false, nil
	}
	if s.next.Load() != nil {
		panic(broken("a next segment was made, and there is one"))
	}
	s.preparing = nil
	s.next.Store(n)
	return true, nil
}

// fillPart durably writes the next part of the file's zeros.
func (n *nextSegment) fillPart() error {
	end := min(n.filled+preparePart(n.size), n.size)
	err := writeZeros(n.file, n.filled, end)
	if err == nil {
		err = n.file.Sync()
	}
	if err == nil {
		n.filled = end
	}
	return withName(n.name+temporary, err)
}

// zeros is shared and read-only. Every new segment is first written as zeros, so allocating these
// buffers would cause much of the log's garbage.
var zeros [1 << 20]byte

// writeZeros fills [from, to) with zeros. In a file that is sparse or only allocated, each append
// would change the block map, and slow down the sync that responses wait for.
func writeZeros(f vfs.File, from, to int64) error {
	for at := from; at < to; at += int64(len(zeros)) {
		if _, err := f.WriteAt(zeros[:min(int64(len(zeros)), to-at)], at); err != nil {
			return err
		}
	}
	return nil
}

// wrapFull wraps ErrFull around vfs.ErrNoSpace, and returns any other error unchanged.
func wrapFull(cause error) error {
	if errors.Is(cause, vfs.ErrNoSpace) && !errors.Is(cause, ErrFull) {
		return fmt.Errorf("%w: %w", ErrFull, cause)
	}
	return cause
}
