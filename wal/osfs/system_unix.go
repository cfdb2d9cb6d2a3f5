//go:build unix

package osfs

import (
	"errors"
	"io/fs"
	"os"
	"syscall"
)

// errHeld is lockFile's error if another process has the lock.
const errHeld = syscall.EWOULDBLOCK

func lockFile(f *os.File, exclusive bool) error {
	if exclusive {
		return flock(f, syscall.LOCK_EX)
	}
	return flock(f, syscall.LOCK_SH)
}

func unlockFile(f *os.File) error { return flock(f, syscall.LOCK_UN) }

func flock(f *os.File, how int) error { return syscall.Flock(int(f.Fd()), how|syscall.LOCK_NB) }

func openFile(name string, flag int) (*os.File, error) { return os.OpenFile(name, flag, 0o600) }

func openToSync(dir string) (*os.File, error) { return os.Open(dir) }

func rename(from, to string) error { return os.Rename(from, to) }

func remove(name string) error { return os.Remove(name) }

func isFull(err error) bool {
	return errors.Is(err, syscall.ENOSPC) || errors.Is(err, syscall.EDQUOT) || errors.Is(err, syscall.EFBIG)
}

// idsOf returns a file's user and group, or -1 if they are not known.
func idsOf(info fs.FileInfo) (uid, gid int) {
	if st, ok := info.Sys().(*syscall.Stat_t); ok {
		return int(st.Uid), int(st.Gid)
	}
	return -1, -1
}
