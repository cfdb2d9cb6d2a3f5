package osfs

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"

	"golang.org/x/sys/windows"
)

// errHeld is lockFile's error if another process has the lock.
const errHeld = windows.ERROR_LOCK_VIOLATION

// lockedByte lies beyond the process ID in the file, because nobody else can read a locked range.
func lockedByte() *windows.Overlapped { return &windows.Overlapped{OffsetHigh: 1} }

func lockFile(f *os.File, exclusive bool) error {
	how := uint32(windows.LOCKFILE_FAIL_IMMEDIATELY)
	if exclusive {
		how |= windows.LOCKFILE_EXCLUSIVE_LOCK
	}
	return windows.LockFileEx(windows.Handle(f.Fd()), how, 0, 1, 0, lockedByte())
}

func unlockFile(f *os.File) error {
	return windows.UnlockFileEx(windows.Handle(f.Fd()), 0, 1, 0, lockedByte())
}

// The store renames, replaces and removes files that are open. The functions of package os refuse
// that on Windows, but the methods of os.Root ask for POSIX semantics.

func openFile(name string, flag int) (f *os.File, err error) {
	err = inParentDir(name, func(dir *os.Root, base string) (err error) {
		f, err = dir.OpenFile(base, flag, 0o600)
		return err
	})
	return f, err
}

func rename(from, to string) error {
	if filepath.Dir(from) != filepath.Dir(to) { // only a closed store is moved elsewhere
		return os.Rename(from, to)
	}
	return inParentDir(from, func(dir *os.Root, base string) error { return dir.Rename(base, filepath.Base(to)) })
}

func remove(name string) error { return inParentDir(name, (*os.Root).Remove) }

// inParentDir calls do with the directory and the last element of name.
func inParentDir(name string, do func(dir *os.Root, base string) error) error {
	dir, err := os.OpenRoot(filepath.Dir(name))
	if err != nil {
		return err
	}
	defer dir.Close()
	err = do(dir, filepath.Base(name))
	if at := (*fs.PathError)(nil); errors.As(err, &at) {
		at.Path = name
	}
	return err
}

// openToSync opens a directory for writing, which FlushFileBuffers requires.
func openToSync(dir string) (*os.File, error) {
	return os.OpenFile(dir, os.O_WRONLY|windows.O_FILE_FLAG_BACKUP_SEMANTICS, 0)
}

func isFull(err error) bool {
	return errors.Is(err, windows.ERROR_DISK_FULL) || errors.Is(err, windows.ERROR_HANDLE_DISK_FULL) ||
		errors.Is(err, windows.ERROR_DISK_QUOTA_EXCEEDED)
}

// idsOf returns -1, because Windows has no numeric owners.
func idsOf(fs.FileInfo) (uid, gid int) { return -1, -1 }
