package osfs

import (
	"errors"
	"os"
	"syscall"
)

// Allocate reserves disk space for the file without writing it (see vfs.Allocate).
func (f *file) Allocate(size int64) error {
	for {
		err := syscall.Fallocate(int(f.Fd()), 0, 0, size)
		switch {
		case errors.Is(err, syscall.EINTR):
		case errors.Is(err, syscall.EINVAL), errors.Is(err, syscall.EPERM): // some FUSE drivers, and seccomp
			return errors.ErrUnsupported
		default:
			return wrapNoSpace(os.NewSyscallError("fallocate", err))
		}
	}
}
