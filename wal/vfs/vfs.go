// Package vfs is the file system that package wal stands on, small enough
// for a disk made of memory to keep every promise of it.
//
//	wal ---> vfs.FS ---> osfs     (a real directory)
//	                \--> simdisk  (memory, which crashes on demand)
//
// What an implementation promises:
//
//  1. A write is readable at once and durable only after Sync of a handle of
//     that file has returned nil. Sync covers the file's bytes and length,
//     never the name under which it can be found. WriteSynced covers its own
//     bytes and nothing else.
//  2. Create, Remove and Rename are visible at once and durable only after
//     SyncDir of their directory. Before that, any subset of them may
//     survive a power cut. One Rename is never seen half done.
//  3. MkdirAll is durable when it returns.
//  4. After a failed Sync or WriteSynced the file may read back as if nothing had happened
//     while the disk has lost it, and a later Sync may succeed without having
//     written anything. A failed SyncDir keeps its changes pending instead
//     (file systems with a journal turn read-only when it breaks).
//  5. Sectors are SectorSize bytes, and no two files share one. A power cut
//     may leave anything in a sector into which something was written and not
//     synced, also in place of durable bytes that the write did not touch; it
//     leaves all other sectors as they are.
//  6. A write into bytes that a file has already needs no space. (On file
//     systems that never write in place, such as btrfs and ZFS, it may: there
//     a full disk can make any write fail.)
//  7. Nothing fails because too many files are open: it waits until one is
//     closed. So a store keeps few open, and simdisk refuses the one too many.
package vfs

import "errors"

// ErrNoSpace says that the file system is full or a quota used up. Create,
// WriteAt, Truncate, Rename and MkdirAll wrap it. A part of a write may have
// taken place; of the others nothing has. A Sync never says so: one that fails
// for lack of room is a failed sync.
var ErrNoSpace = errors.New("vfs: no space left")

// SectorSize is the unit, in bytes, in which a power cut does damage: the
// physical sector of most drives. They may take writes of 512 bytes, for which
// they read, change and write back the whole; what must survive a write beside
// it lies in another one.
const SectorSize = 4096

// FS is a tree of directories and files. Names are slash-separated paths.
type FS interface {
	// MkdirAll makes dir and the missing directories above it, durably.
	MkdirAll(dir string) error
	// Create makes a new, empty file. If the name exists the error is
	// fs.ErrExist.
	Create(name string) (File, error)
	// Open opens an existing file to read and write. If there is none the
	// error is fs.ErrNotExist.
	Open(name string) (File, error)
	// Remove removes a file. If there is none the error is fs.ErrNotExist.
	Remove(name string) error
	// Rename gives a file another name in one step; a file that had it is
	// replaced. A move between directories is durable after SyncDir of both.
	Rename(from, to string) error
	// List returns the names (without dir) of the files and directories in
	// dir, sorted. If there is no dir the error is fs.ErrNotExist.
	List(dir string) ([]string, error)
	// SyncDir makes the names in dir durable.
	SyncDir(dir string) error
	// Free returns how many bytes the file system of dir has room for, about.
	Free(dir string) (uint64, error)
}

// SyncAll is Sync of each file, until one fails, or of all at once if the file system knows how: then they share what a sync costs. The
// outcomes are those of the files in order; what has none was not tried.
func SyncAll(fs FS, files []File) []error {
	if together, ok := fs.(interface{ SyncAll([]File) []error }); ok {
		return together.SyncAll(files)
	}
	var done []error
	for _, f := range files {
		err := f.Sync()
		if done = append(done, err); err != nil {
			break
		}
	}
	return done
}

// File is an open file. One goroutine at a time uses it.
type File interface {
	// ReadAt and WriteAt follow io.ReaderAt and io.WriterAt; a write past
	// the end makes the file longer, and a gap reads as zeros.
	ReadAt(p []byte, off int64) (int, error)
	WriteAt(p []byte, off int64) (int, error)
	// Sync makes bytes and length durable.
	Sync() error
	// WriteSynced is WriteAt that makes what it writes durable: these bytes, and the length if they are past the end. Of what
	// was written before it and not synced it says nothing. It fails as either of the two does.
	WriteSynced(p []byte, off int64) error
	// Truncate changes the length; new bytes are zero.
	Truncate(size int64) error
	// Size returns the length in bytes.
	Size() (int64, error)
	// Close releases the handle and syncs nothing.
	Close() error
}
