package main

import (
	"io"
	"os"
	"runtime"

	"golang.org/x/sys/unix"
)

// openStderr returns standard error for the calling goroutine. It is a duplicate, because Go ends
// the process when a write to descriptor 2 hits a closed pipe. SIGTTOU is blocked on the goroutine's
// thread, because with `stty tostop` a write would stop dlm while its job has the terminal.
func openStderr() io.Writer {
	runtime.LockOSThread()
	var ttou unix.Sigset_t
	ttou.Val[0] = 1 << (unix.SIGTTOU - 1)
	_ = unix.PthreadSigmask(unix.SIG_BLOCK, &ttou, nil)
	fd, err := unix.FcntlInt(2, unix.F_DUPFD_CLOEXEC, 3)
	if err != nil {
		return os.Stderr
	}
	return os.NewFile(uintptr(fd), "stderr")
}

func isTerminal(f *os.File) bool {
	_, err := unix.IoctlGetTermios(int(f.Fd()), unix.TCGETS)
	return err == nil
}

// terminalWidth is how many columns there are.
func terminalWidth(f *os.File) int {
	if size, err := unix.IoctlGetWinsize(int(f.Fd()), unix.TIOCGWINSZ); err == nil && size.Col > 0 {
		return int(size.Col)
	}
	return 80
}
