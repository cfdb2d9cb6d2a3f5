package osfs

import (
	"errors"
	"os"
	"syscall"
)

// syncData uses fdatasync, which writes the data and the metadata needed to read it, such as the
// length. It skips timestamps, which would cost a journal commit for each batch in a zero-filled
// segment.
func syncData(f *os.File) error {
	for {
		err := syscall.Fdatasync(int(f.Fd()))
		if !errors.Is(err, syscall.EINTR) {
			return os.NewSyscallError("fdatasync", err)
		}
	}
}
