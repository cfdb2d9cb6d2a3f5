package osfs

import (
	"errors"
	"math"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"dlm/wal/vfs"
)

func TestFree(t *testing.T) {
	for _, c := range []struct {
		name string
		st   syscall.Statfs_t
		want uint64
	}{
		{"a disk", syscall.Statfs_t{Blocks: 100, Bfree: 50, Bavail: 40, Frsize: 4096}, 40 * 4096},
		{"a full one", syscall.Statfs_t{Blocks: 100, Frsize: 4096}, 0},
		{"tmpfs with size=0", syscall.Statfs_t{Type: 0x01021994, Frsize: 4096}, math.MaxInt64},
	} {
		if got := freeOf(&c.st); got != c.want {
			t.Errorf("%s: %d bytes are free, want %d", c.name, got, c.want)
		}
	}
}

func TestHazards(t *testing.T) {
	for _, c := range []struct {
		kind uint32
		says string
	}{
		{0xef53, ""}, // ext4
		{0x58465342, ""},
		{0x9123683e, ""}, // btrfs
		{0x6969, "on NFS, which can silently lose the directory lock"},
		{0xfe534d42, "on SMB"},
		{0xff534d42, "on SMB"},
		{0x65735546, "FUSE"},
		{0x01021994, "in-memory"},
	} {
		var st syscall.Statfs_t
		setInt(&st.Type, uint32(c.kind))
		if got := hazardOf(&st); !strings.Contains(got, c.says) || (got == "") != (c.says == "") {
			t.Errorf("%#x: got %q, want %q", c.kind, got, c.says)
		}
	}
	if _, err := Hazard(filepath.Join(t.TempDir(), "missing")); !errors.Is(err, os.ErrNotExist) {
		t.Errorf("a missing directory: %v", err)
	}
}

// At the descriptor limit, an open waits until a file is closed. This test must not run in parallel.
func TestWaitsForADescriptor(t *testing.T) {
	dir := t.TempDir()
	there := filepath.Join(dir, "there")
	if err := os.WriteFile(there, []byte("x"), 0o600); err != nil {
		t.Fatal(err)
	}
	var before syscall.Rlimit
	if err := syscall.Getrlimit(syscall.RLIMIT_NOFILE, &before); err != nil {
		t.Fatal(err)
	}
	allow := func(n uint64) {
		if err := syscall.Setrlimit(syscall.RLIMIT_NOFILE, &syscall.Rlimit{Cur: n, Max: before.Max}); err != nil {
			t.Error(err)
		}
	}
	defer allow(before.Cur)
	waited := 0
	f := NewTelling(func(cause error) {
		if waited++; !errors.Is(cause, syscall.EMFILE) {
			t.Errorf("it waits for %v", cause)
		}
		allow(before.Cur)
	})
	for i, do := range []func() error{
		func() error { return closed(f.Create(filepath.Join(dir, "new"))) },
		func() error { return closed(f.Open(there)) },
		func() error { _, err := f.List(dir); return err },
		func() error { return f.SyncDir(dir) },
		func() error { return f.MkdirAll(filepath.Join(dir, "a", "b")) },
	} {
		allow(3)
		if err := do(); err != nil {
			t.Errorf("operation %d: %v", i, err)
		}
		if waited != i+1 {
			t.Errorf("operation %d: %d have waited", i, waited)
		}
	}
}

func closed(f vfs.File, err error) error {
	if err != nil {
		return err
	}
	return f.Close()
}

// setInt sets a field whose type depends on the architecture.
func setInt[T int32 | int64 | uint32](field *T, value uint32) { *field = T(value) }
