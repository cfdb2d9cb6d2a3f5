package osfs

import (
	"errors"
	"math"
	"os"
	"path/filepath"
	"syscall"
	"testing"
	"unsafe"

	"dlm/wal/vfs"
)

// A write that the kernel refuses would turn direct writes off for the rest of the file's life.
func TestOnlyWholeSectorsAreWrittenDirectly(t *testing.T) {
	needDirectIO(t)
	made, err := New().Create(filepath.Join(t.TempDir(), "file"))
	must(t, err)
	f := made.(*file)
	for _, c := range []struct {
		size   int
		offset int64
		direct bool
	}{
		{vfs.SectorSize, 0, true},
		{7, 0, false},
		{vfs.SectorSize, 7, false},
		{maxDirectBytes + vfs.SectorSize, 0, false},
		{maxDirectBytes, vfs.SectorSize, true},
	} {
		if done, err := f.direct.write(f.File, make([]byte, c.size), c.offset); done != c.direct || err != nil {
			t.Errorf("%+v: got %t and %v", c, done, err)
		}
	}
	must(t, f.Close())
	if err := syscall.Fstat(f.direct.fd, new(syscall.Stat_t)); err != syscall.EBADF {
		t.Errorf("the descriptor for direct writes is still open: %v", err)
	}
}

func TestDirectBufferIsAligned(t *testing.T) {
	for size := 1; size < 8*vfs.SectorSize; size += 511 {
		b := new(directWriter).aligned(size)
		if len(b) != size || uintptr(unsafe.Pointer(&b[0]))%directAlign != 0 {
			t.Errorf("got %d bytes at %p, want %d", len(b), b, size)
		}
	}
}

func TestExistingFileIsNotReplaced(t *testing.T) {
	name := filepath.Join(t.TempDir(), "file")
	must(t, os.WriteFile(name, []byte("data"), 0o600))
	if _, err := New().Create(name); !errors.Is(err, os.ErrExist) {
		t.Errorf("Create: %v", err)
	}
	if New().MkdirAll(name) == nil {
		t.Error("a file passes for a directory")
	}
	if names, err := New().List(filepath.Dir(name)); len(names) != 1 || err != nil {
		t.Errorf("List: %q, %v", names, err)
	}
	f, err := New().Open(name)
	must(t, err)
	defer f.Close()
	if size, err := f.Size(); size != 4 || err != nil {
		t.Errorf("Size: %d, %v", size, err)
	}
}

func TestFullDiskIsRecognized(t *testing.T) {
	for cause, full := range map[error]bool{syscall.ENOSPC: true, syscall.EDQUOT: true, syscall.EFBIG: true, syscall.EIO: false} {
		if errors.Is(wrapNoSpace(cause), vfs.ErrNoSpace) != full {
			t.Errorf("%v counts as a full disk: %t", cause, !full)
		}
	}
	for inodes, want := range map[uint64]uint64{100: 0, 0: math.MaxInt64} {
		if got := freeInodesOf(&syscall.Statfs_t{Files: inodes}); got != want {
			t.Errorf("of %d inodes, %d are free, want %d", inodes, got, want)
		}
	}
	if free, err := New().Free(t.TempDir()); free == 0 || err != nil {
		t.Errorf("the temporary directory has %d free bytes: %v", free, err)
	}
}
