//go:build linux || darwin

package supervise

import (
	"os"
	"os/signal"
	"slices"
	"time"

	"golang.org/x/sys/unix"

	"dlm/cmd/dlm/internal/cli/stdio"
)

const exitInterrupted = ExitSignal + int(unix.SIGINT)

// Repeat ends this process by SIGINT if it runs in the foreground of a terminal, and otherwise returns.
// A shell stops its script only if it has received the SIGINT, and its child has died of it. Elsewhere
// the caller may be a program that expects the exit code 130.
func (i Interrupt) Repeat() {
	if i == NoInterrupt || signal.Ignored(unix.SIGINT) {
		return
	}
	tty := openTerminal(0)
	defer tty.close()
	attached := slices.ContainsFunc([]*os.File{os.Stdin, os.Stdout, os.Stderr}, stdio.IsTerminal)
	if !tty.exists() || tty.foreground() != tty.own || !attached {
		return
	}
	signal.Reset(unix.SIGINT)
	target := os.Getpid()
	if i == InterruptGroup {
		target = 0
	}
	_ = unix.Kill(target, unix.SIGINT)
	time.Sleep(time.Second) // another thread may handle the signal
}
