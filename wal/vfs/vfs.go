// Package vfs defines the file system interface that package wal uses. It is small enough for an
// in-memory disk to implement all of its guarantees.
//
//	wal ---> vfs.FS ---> osfs     (a real directory)
//	                \--> simdisk  (in memory; crashes on demand)
//
// An implementation guarantees the following:
//
//  1. A write is readable immediately, but durable only after Sync on a handle of that file has
//     returned nil. Sync covers the file's contents and length, not its directory entry.
//     WriteSynced covers only the bytes that it writes.
//  2. Create, Remove and Rename are visible immediately, but durable only after SyncDir on their
//     directory. Until then, any subset of them may survive a power failure. Each Rename is atomic.
//  3. MkdirAll is durable when it returns.
//  4. After a failed Sync or WriteSynced, reads may still return data that the disk has lost, and a
//     later Sync may succeed without writing it. A failed SyncDir instead leaves its changes
//     pending (a journaling file system turns read-only when its journal fails).
//  5. A sector has SectorSize bytes and belongs to one file. A power failure may leave arbitrary
//     data in any sector with an unsynced write, even in durable bytes that the write did not
//     touch. It changes no other sector.
//  6. Overwriting a file's existing bytes needs no disk space. (Copy-on-write file systems such as
//     btrfs and ZFS are an exception: on them a full disk can fail any write.)
//  7. No call fails because too many files are open; it waits until one is closed. A store must
//     therefore keep few files open, and simdisk fails an open that exceeds the limit.
package vfs

import (
	"errors"
	"math"
)

// ErrNoSpace means that the file system is full or a quota is exhausted. Create, WriteAt, Truncate,
// Rename and MkdirAll wrap it. A write may have been partly performed; the other calls have had no
// effect. Sync never returns it: a sync that runs out of space is a failed sync like any other.
var ErrNoSpace = errors.New("vfs: no space left")

// SectorSize is the unit, in bytes, that a power failure can corrupt: the physical sector of most
// drives. Such drives may accept writes of 512 bytes, but rewrite the whole sector for them. Data
// that must survive a write therefore has to be in a different sector.
const SectorSize = 4096

// FS is a tree of directories and files. Names are slash-separated paths.
type FS interface {
	// MkdirAll durably creates dir and its missing parents.
	MkdirAll(dir string) error
	// Create makes a new, empty file. If the name exists the error is
	// fs.ErrExist.
	Create(name string) (File, error)
	// Open opens an existing file to read and write. If there is none the
	// error is fs.ErrNotExist.
	Open(name string) (File, error)
	// Remove removes a file. If there is none the error is fs.ErrNotExist.
	Remove(name string) error
	// Rename renames a file atomically, replacing any file with the new name. A move between
	// directories is durable after SyncDir of both.
	Rename(from, to string) error
	// List returns the names (without dir) of the files and directories in
	// dir, sorted. If there is no dir the error is fs.ErrNotExist.
	List(dir string) ([]string, error)
	// SyncDir makes the names in dir durable.
	SyncDir(dir string) error
	// Free returns the approximate number of bytes available in dir's file system.
	Free(dir string) (uint64, error)
}

// SyncAll syncs the files and returns their results in order. If the file system has its own
// SyncAll, the files share the cost of a sync. Otherwise they are synced one by one until the first
// failure, and the remaining files have no result.
func SyncAll(fs FS, files []File) []error {
	if concurrent, ok := fs.(interface{ SyncAll([]File) []error }); ok {
		return concurrent.SyncAll(files)
	}
	var results []error
	for _, f := range files {
		err := f.Sync()
		results = append(results, err)
		if err != nil {
			break
		}
	}
	return results
}

// FreeInodes returns how many more files dir's file system can hold. There is no limit unless the
// file system has its own FreeInodes.
func FreeInodes(fs FS, dir string) (uint64, error) {
	if limited, ok := fs.(interface{ FreeInodes(string) (uint64, error) }); ok {
		return limited.FreeInodes(dir)
	}
	return math.MaxInt64, nil
}

// Allocate gives an empty file size bytes, which read as zeros. It reserves their disk space without
// writing them, so the first write to each sector may be slower than later ones. It fails with
// ErrNoSpace, or with errors.ErrUnsupported unless the file has its own Allocate.
func Allocate(f File, size int64) error {
	if able, ok := f.(interface{ Allocate(int64) error }); ok {
		return able.Allocate(size)
	}
	return errors.ErrUnsupported
}

// File is an open file. One goroutine at a time uses it.
type File interface {
	// ReadAt and WriteAt follow io.ReaderAt and io.WriterAt; a write past
	// the end makes the file longer, and a gap reads as zeros.
	ReadAt(p []byte, off int64) (int, error)
	WriteAt(p []byte, off int64) (int, error)
	// Sync makes bytes and length durable.
	Sync() error
	// WriteSynced writes p and makes it durable, along with the length if the file grows. It
	// guarantees nothing about earlier unsynced writes. It can fail like WriteAt or like Sync.
	WriteSynced(p []byte, off int64) error
	// Truncate changes the length; new bytes are zero.
	Truncate(size int64) error
	// Size returns the length in bytes.
	Size() (int64, error)
	// Close releases the handle and syncs nothing.
	Close() error
}
