//go:build unix

package listener

import (
	"errors"
	"math"
	"syscall"
)

// FilesLimit returns this process's descriptor limit, which Go's runtime has already raised as far
// as it can.
func FilesLimit() uint64 {
	var l syscall.Rlimit
	if err := syscall.Getrlimit(syscall.RLIMIT_NOFILE, &l); err != nil {
		return 1024 // what most systems allow
	}
	return uint64(l.Cur)
}

// FileSizeLimit is how many bytes a file of this process may have.
func FileSizeLimit() uint64 {
	var l syscall.Rlimit
	if err := syscall.Getrlimit(syscall.RLIMIT_FSIZE, &l); err != nil {
		return math.MaxUint64
	}
	return uint64(l.Cur)
}

// peekEnded reports whether the peer has closed a non-blocking socket. It consumes no data.
func peekEnded(fd uintptr) bool {
	n, _, err := syscall.Recvfrom(int(fd), make([]byte, 1), syscall.MSG_PEEK)
	return n == 0 && err == nil || errors.Is(err, syscall.ECONNRESET)
}
