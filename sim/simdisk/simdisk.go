package simdisk

import (
	"errors"
	"fmt"
	"io/fs"
	"math/rand/v2"
	"path"

	"dlm/wal/vfs"
)

// Errors that only the simulated disk returns.
var (
	// ErrStopped means that the budget of StopAfter is spent. Operations fail until the next crash.
	ErrStopped = errors.New("simdisk: stopped")
	// ErrDead means that the handle is closed, or was opened before the last crash.
	ErrDead = errors.New("simdisk: handle is dead")
	// ErrManyOpen means that opening another file would exceed LimitOpen.
	ErrManyOpen = errors.New("simdisk: too many open files")
	// ErrInjected is the failure that FailSync, FailWrite or FailRead scheduled.
	ErrInjected = errors.New("simdisk: injected failure")
)

// Disk is one disk. It outlives the processes that use it.
type Disk struct {
	rng   rand.Source
	dirs  map[string]*directory
	epoch uint64 // counts crashes; handles from an earlier epoch are dead
	ops   int    // mutating operations so far

	// Each countdown is the number of operations that succeed before its fault. -1 = no fault.
	budget      int
	failSync    int
	failWrite   int
	failRead    int
	capacity    int64 // of all files; -1 = no limit
	inodes      int   // likewise; 0 = no limit
	copyOnWrite bool  // see CopyOnWrite
	fillAfter   int   // see FillAfter
	fillDir     string
	open        int  // files that the current process has open
	maxOpen     int  // 0 = no limit
	stopped     bool // an operation has failed with ErrStopped

	last, refused op // see Stopped
	failedReads   int

	// Watch, if set, is called after each successful create, remove, rename and syncdir. It must not
	// use the disk.
	Watch func(Op)
}

// New returns an empty disk that takes its randomness from rng.
func New(rng rand.Source) *Disk {
	return &Disk{
		rng: rng, dirs: map[string]*directory{".": newDirectory(), "/": newDirectory()},
		capacity: -1, fillAfter: -1, budget: -1, failSync: -1, failWrite: -1, failRead: -1,
	}
}

// FS returns the disk's file system. It stays valid across crashes.
func (d *Disk) FS() vfs.FS { return fileSystem{d} }

// Ops returns the number of mutating operations so far: Create, Remove, Rename, SyncDir, MkdirAll of
// a missing directory, WriteAt, Truncate and Sync.
func (d *Disk) Ops() int { return d.ops }

// StopAfter lets n more mutating operations succeed. Then every operation fails with ErrStopped until
// the next Crash or PowerCut. If the first to fail is a write, it may be partly applied. A negative n
// removes the limit. StopAfter has no effect once the disk has stopped.
func (d *Disk) StopAfter(n int) {
	if !d.stopped {
		d.budget = n
	}
}

// LimitOpen limits the number of open files. At the limit, the real file system blocks until a file
// is closed, possibly forever. The simulated one returns ErrManyOpen.
func (d *Disk) LimitOpen(n int) { d.maxOpen = n }

// handle opens a file.
func (d *Disk) handle(n *inode) (*handle, error) {
	if d.maxOpen > 0 && d.open >= d.maxOpen {
		return nil, fmt.Errorf("%w: %d", ErrManyOpen, d.open)
	}
	d.open++
	return &handle{d: d, n: n, epoch: d.epoch}, nil
}

// FailSync makes one sync (of a file or a directory) fail, after n others.
func (d *Disk) FailSync(n int) { d.failSync = n }

// FailWrite makes one write fail with a part of it written, after n others.
func (d *Disk) FailWrite(n int) { d.failWrite = n }

// FailRead makes one read fail, after n others.
func (d *Disk) FailRead(n int) { d.failRead = n }

// FailedReads returns how many reads have failed because of FailRead.
func (d *Disk) FailedReads() int { return d.failedReads }

// Crash simulates the death of the process. It cancels pending faults and invalidates handles, but
// keeps all written data.
func (d *Disk) Crash() {
	d.epoch++
	d.open = 0
	d.budget, d.failSync, d.failWrite, d.failRead = -1, -1, -1, -1
	d.stopped = false
	d.last, d.refused = op{}, op{}
}

// PowerCut is a crash that may also lose unsynced changes.
func (d *Disk) PowerCut() {
	d.Crash()
	keepRemovals := d.reusesRemovedSpace()
	for _, name := range sortedKeys(d.dirs) {
		dir := d.dirs[name]
		dir.powerCut(d.coinFlip, keepRemovals)
		for _, file := range sortedKeys(dir.names) {
			dir.names[file].powerCut(d)
		}
	}
}

// Flip flips one bit of a file, in the cache and on the medium.
func (d *Disk) Flip(name string, bit int64) error {
	n, err := d.find("flip", name)
	if err != nil {
		return err
	}
	if bit < 0 || bit/8 >= int64(len(n.cache)) {
		return fmt.Errorf("simdisk: flip bit %d of %s, which has %d bytes", bit, name, len(n.cache))
	}
	n.cache[bit/8] ^= 1 << (bit % 8)
	if bit/8 < int64(len(n.medium)) {
		n.medium[bit/8] ^= 1 << (bit % 8)
	}
	return nil
}

// Names returns the sorted names of a directory's files, synced or not. It is for observers, and
// triggers no fault.
func (d *Disk) Names(dir string) []string {
	if r := d.dirs[path.Clean(dir)]; r != nil {
		return sortedKeys(r.names)
	}
	return nil
}

// Size returns a file's length, or 0 if there is none. It does not count as an operation.
func (d *Disk) Size(name string) int64 {
	n, err := d.find("look at", name)
	if err != nil {
		return 0
	}
	return int64(len(n.cache))
}

// intN draws a number in [0, n). The modulo bias does not matter.
func (d *Disk) intN(n int) int { return int(d.rng.Uint64() % uint64(n)) }

func (d *Disk) coinFlip() bool { return d.intN(2) == 0 }

// beginRead must precede each reading operation. It fails if the disk has stopped.
func (d *Disk) beginRead() error {
	if d.budget == 0 {
		d.stopped = true
		return ErrStopped
	}
	return nil
}

// beginMutation must precede each mutating operation. It counts the operation, or fails if the disk
// has stopped.
func (d *Disk) beginMutation(kind, name string, n *inode) error {
	if err := d.beginRead(); err != nil {
		if d.refused.kind == "" {
			d.refused = op{kind, name, n}
		}
		return err
	}
	d.last = op{kind, name, n}
	if d.budget > 0 {
		d.budget--
	}
	d.ops++
	return nil
}

// countDown advances a fault's countdown, and reports whether the fault fires now.
func countDown(counter *int) bool {
	if *counter < 0 {
		return false
	}
	*counter--
	return *counter < 0
}

func (d *Disk) directory(op, name string) (*directory, error) {
	if dir := d.dirs[path.Clean(name)]; dir != nil {
		return dir, nil
	}
	return nil, &fs.PathError{Op: op, Path: name, Err: fs.ErrNotExist}
}

func (d *Disk) find(op, name string) (*inode, error) {
	dir, err := d.directory(op, path.Dir(name))
	if err != nil {
		return nil, err
	}
	if n := dir.names[path.Base(name)]; n != nil {
		return n, nil
	}
	return nil, &fs.PathError{Op: op, Path: name, Err: fs.ErrNotExist}
}
