// Package osfs implements vfs.FS on the operating system's file system.
//
//  1. Paths are used unchanged. A relative path is resolved against the working directory.
//  2. Files are created with mode 0600 and directories with 0700, because their contents are
//     private to the service.
//  3. Lock prevents two processes from using one directory. Call it before opening any file there.
//     Hazard reports file systems on which the lock is unreliable or data may be lost.
//  4. If the process has run out of file descriptors, opening a file waits until one is free.
//  5. An offline command, which root may run, uses [OwnerOf] to create files as the server's user.
package osfs

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"sort"

	"dlm/wal/vfs"
)

// ErrLocked means that another process uses the directory. The error that wraps it names the
// directory and, if known, the process.
var ErrLocked = errors.New("osfs: directory is in use")

// LockName is the name of the lock file. It is never removed: one process could then lock the
// removed file while another locks its replacement.
const LockName = "LOCK"

type osFS struct {
	onWait func(cause error)
	owner  Owner
}

// New returns the file system of this machine.
func New() vfs.FS { return osFS{} }

// NewTelling returns the file system of this machine, which calls onWait when an operation starts to
// wait for a file descriptor, and every ten seconds until it gets one.
func NewTelling(onWait func(cause error)) vfs.FS { return osFS{onWait: onWait} }

// MkdirAll also syncs the parent of each directory that it creates, so that a power failure cannot
// lose the directory and its contents.
func (f osFS) MkdirAll(dir string) error {
	dir = filepath.Clean(dir)
	info, err := os.Stat(dir)
	switch {
	case err == nil && info.IsDir():
		return nil
	case err == nil:
		return fmt.Errorf("osfs: cannot create directory %s: a file with that name exists", dir)
	case !errors.Is(err, os.ErrNotExist):
		return explainDenied(err)
	}
	parent := filepath.Dir(dir)
	if parent != dir {
		if err := f.MkdirAll(parent); err != nil {
			return err
		}
	}
	if err := os.Mkdir(dir, 0o700); err == nil {
		if err := f.owner.giveNew(dir, func(uid, gid int) error { return os.Lchown(dir, uid, gid) }); err != nil {
			return err
		}
	} else if !errors.Is(err, os.ErrExist) {
		return explainDenied(wrapNoSpace(err))
	}
	return f.SyncDir(parent)
}

func (f osFS) Create(name string) (vfs.File, error) {
	return f.open(name, os.O_RDWR|os.O_CREATE|os.O_EXCL)
}

func (f osFS) Open(name string) (vfs.File, error) { return f.open(name, os.O_RDWR) }

func (osFS) Remove(name string) error { return remove(name) }

func (osFS) Rename(from, to string) error { return wrapNoSpace(rename(from, to)) }

func (f osFS) List(dir string) (names []string, err error) {
	var entries []os.DirEntry
	err = f.retryOpen(func() (err error) {
		entries, err = os.ReadDir(dir)
		return err
	})
	if err != nil {
		return nil, explainDenied(err)
	}
	names = make([]string, len(entries))
	for i, e := range entries {
		names[i] = e.Name()
	}
	sort.Strings(names)
	return names, nil
}

func (f osFS) SyncDir(dir string) error {
	var d *os.File
	err := f.retryOpen(func() (err error) {
		d, err = openToSync(dir)
		return err
	})
	if err != nil {
		return err
	}
	return errors.Join(d.Sync(), d.Close())
}

type file struct {
	*os.File
	writable bool
	direct   directWriter
}

func (f osFS) open(name string, flag int) (vfs.File, error) {
	var o *os.File
	err := f.retryOpen(func() (err error) {
		o, err = openFile(name, flag)
		return err
	})
	if err != nil {
		return nil, explainDenied(wrapNoSpace(err))
	}
	if flag&os.O_EXCL != 0 {
		if err := f.owner.giveNew(name, o.Chown); err != nil {
			return nil, errors.Join(err, o.Close())
		}
	}
	return &file{File: o, writable: flag&os.O_RDWR != 0}, nil
}

func (f *file) WriteAt(p []byte, off int64) (int, error) {
	n, err := f.File.WriteAt(p, off)
	return n, wrapNoSpace(withoutName(err))
}

func (f *file) Truncate(size int64) error { return wrapNoSpace(withoutName(f.File.Truncate(size))) }

func (f *file) Sync() error { return syncData(f.File) }

// WriteSynced bypasses the page cache where possible.
func (f *file) WriteSynced(p []byte, off int64) error {
	if f.writable { // a direct write would reopen even a read-only file for writing
		if done, err := f.direct.write(f.File, p, off); done || err != nil {
			return wrapNoSpace(err)
		}
	}
	if _, err := f.WriteAt(p, off); err != nil {
		return err
	}
	return f.Sync()
}

func (f *file) Close() error { return errors.Join(f.File.Close(), f.direct.close()) }

// withoutName strips the file name from an error. The file may have been renamed since it was
// opened, and only the caller knows its current name.
func withoutName(err error) error {
	var p *os.PathError
	if errors.As(err, &p) {
		return os.NewSyscallError(p.Op, p.Err)
	}
	return err
}

func (f *file) Size() (int64, error) {
	info, err := f.Stat()
	if err != nil {
		return 0, err
	}
	return info.Size(), nil
}
