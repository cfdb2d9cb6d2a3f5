//go:build linux || darwin

package stdio

import (
	"io"
	"os"

	"golang.org/x/sys/unix"
)

// openStderr returns standard error for the calling goroutine. It duplicates the descriptor, because Go
// ends the process when a write to descriptor 2 hits a closed pipe.
func openStderr() io.Writer {
	blockTTOU()
	fd, err := unix.FcntlInt(2, unix.F_DUPFD_CLOEXEC, 3)
	if err != nil {
		return os.Stderr
	}
	return os.NewFile(uintptr(fd), "stderr")
}

// IsTerminal reports whether f is a terminal.
func IsTerminal(f *os.File) bool {
	_, err := unix.IoctlGetTermios(int(f.Fd()), getTermios)
	return err == nil
}

// TerminalWidth returns the number of columns, or 80 if it is unknown.
func TerminalWidth(f *os.File) int {
	if size, err := unix.IoctlGetWinsize(int(f.Fd()), unix.TIOCGWINSZ); err == nil && size.Col > 0 {
		return int(size.Col)
	}
	return 80
}
