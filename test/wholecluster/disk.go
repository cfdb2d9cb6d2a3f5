package wholecluster

import (
	"errors"
	"fmt"
	"math"
	"math/rand/v2"
	"path"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"dlm/sim/simdisk"
	"dlm/wal/vfs"
)

const dataDir = "data"

// How long a sync takes.
const (
	fastSync = 500 * time.Microsecond
	slowSync = 300 * time.Millisecond
)

var errProcessEnded = errors.New("the process has ended")

// disk makes a simdisk.Disk safe for several goroutines.
type disk struct {
	mu   sync.Mutex
	sim  *simdisk.Disk
	user *mount // the only one whose calls succeed

	limit diskLimit
}

// diskLimit is the size of a file system. 0 means no limit.
type diskLimit struct {
	bytes  int64
	inodes int
}

// setLimit limits an empty disk.
func (d *disk) setLimit(l diskLimit) {
	d.limit = l
	d.sim.SetFree(l.bytes)
}

// leaveFree changes the free space, as another program on the same file system would.
func (d *disk) leaveFree(bytes int64) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.sim.SetFree(bytes)
}

// freeInodes needs d.mu.
func (d *disk) freeInodes() uint64 {
	if d.limit.inodes == 0 {
		return math.MaxInt64
	}
	used := len(d.sim.Names(dataDir)) + len(d.sim.Names(dataDir+"/files"))
	return uint64(max(d.limit.inodes-used, 0))
}

func newDisk(seed uint64) *disk { return &disk{sim: simdisk.New(rand.NewPCG(seed, 0))} }

// clone copies the disk as a volume snapshot would: at one instant, even while it is in use.
func (d *disk) clone(seed uint64) *disk {
	d.mu.Lock()
	defer d.mu.Unlock()
	c := &disk{sim: d.sim.Clone(rand.NewPCG(seed, 0))}
	c.sim.Crash()
	return c
}

// mount gives the disk to a new process. Its syncs are slow while slow is above zero.
func (d *disk) mount(slow *atomic.Int32) vfs.FS {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.user = &mount{disk: d, fs: d.sim.FS(), slow: slow}
	return d.user
}

// unmount takes the disk from its process, whose goroutines may still be running.
func (d *disk) unmount() {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.user = nil
	d.sim.Crash()
}

// cutPower loses some of what was not synced.
func (d *disk) cutPower() {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.sim.PowerCut()
}

// snapshotFiles returns the paths of the server's snapshots. A directory with data has at least one.
func (d *disk) snapshotFiles() (paths []string) {
	d.mu.Lock()
	defer d.mu.Unlock()
	for _, name := range d.sim.Names(dataDir) {
		if strings.HasPrefix(name, "snapshot-") && !strings.HasSuffix(name, ".tmp") {
			paths = append(paths, dataDir+"/"+name)
		}
	}
	return paths
}

// corrupt flips a bit in every snapshot of a disk that no process uses.
func (d *disk) corrupt() (err error) {
	for _, path := range d.snapshotFiles() {
		err = errors.Join(err, d.sim.Flip(path, int64(len(d.sim.Bytes(path)))*4))
	}
	return err
}

// mount is one process's view of a disk.
type mount struct {
	disk *disk
	fs   vfs.FS
	slow *atomic.Int32
}

func (m *mount) do(op func() error) error {
	m.disk.mu.Lock()
	defer m.disk.mu.Unlock()
	if m.disk.user != m {
		return errProcessEnded
	}
	return op()
}

func (m *mount) sync(op func() error) error {
	if m.slow.Load() > 0 {
		time.Sleep(slowSync)
	} else {
		time.Sleep(fastSync)
	}
	return m.do(op)
}

// get is mount.do for an operation with a result.
func get[T any](m *mount, op func() (T, error)) (v T, err error) {
	err = m.do(func() (err error) {
		v, err = op()
		return err
	})
	return v, err
}

func (m *mount) open(op func(string) (vfs.File, error), name string) (vfs.File, error) {
	f, err := get(m, func() (vfs.File, error) { return op(name) })
	if err != nil {
		return nil, err
	}
	return file{m, f}, nil
}

func (m *mount) Open(name string) (vfs.File, error) { return m.open(m.fs.Open, name) }

func (m *mount) Create(name string) (vfs.File, error) {
	return m.open(func(name string) (vfs.File, error) {
		exists := slices.Contains(m.disk.sim.Names(path.Dir(name)), path.Base(name))
		if !exists && m.disk.freeInodes() == 0 {
			return nil, fmt.Errorf("%w: no inode for %s", vfs.ErrNoSpace, name)
		}
		return m.fs.Create(name)
	}, name)
}

func (m *mount) MkdirAll(dir string) error {
	return m.do(func() error { return m.fs.MkdirAll(dir) })
}

func (m *mount) Remove(name string) error {
	return m.do(func() error { return m.fs.Remove(name) })
}

func (m *mount) Rename(from, to string) error {
	return m.do(func() error { return m.fs.Rename(from, to) })
}

func (m *mount) SyncDir(dir string) error {
	return m.sync(func() error { return m.fs.SyncDir(dir) })
}

func (m *mount) List(dir string) ([]string, error) {
	return get(m, func() ([]string, error) { return m.fs.List(dir) })
}

func (m *mount) Free(dir string) (uint64, error) {
	return get(m, func() (uint64, error) { return m.fs.Free(dir) })
}

func (m *mount) FreeInodes(string) (uint64, error) {
	return get(m, func() (uint64, error) { return m.disk.freeInodes(), nil })
}

type file struct {
	m *mount
	f vfs.File
}

func (f file) Sync() error          { return f.m.sync(f.f.Sync) }
func (f file) Close() error         { return f.m.do(f.f.Close) }
func (f file) Size() (int64, error) { return get(f.m, f.f.Size) }

func (f file) ReadAt(p []byte, off int64) (int, error) {
	return get(f.m, func() (int, error) { return f.f.ReadAt(p, off) })
}

func (f file) WriteAt(p []byte, off int64) (int, error) {
	return get(f.m, func() (int, error) { return f.f.WriteAt(p, off) })
}

func (f file) WriteSynced(p []byte, off int64) error {
	return f.m.sync(func() error { return f.f.WriteSynced(p, off) })
}

func (f file) Truncate(size int64) error {
	return f.m.do(func() error { return f.f.Truncate(size) })
}
