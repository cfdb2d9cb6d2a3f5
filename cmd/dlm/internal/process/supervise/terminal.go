//go:build linux || darwin

package supervise

import (
	"os"
	"os/signal"

	"golang.org/x/sys/unix"

	"dlm/cmd/dlm/internal/cli/stdio"
)

// terminal tracks which process group is in the foreground of the controlling terminal, if any.
//
// Only the foreground group can read from the terminal and receives Ctrl-C, so the command's group
// takes over the foreground from dlm's. In a pipeline (`dlm ... | less`) the other commands share
// dlm's group and may need the terminal. Then the command gets it only when it tries to use it, and
// dlm forwards Ctrl-C.
type terminal struct {
	f           *os.File
	group       int // the command's
	own         int // ours
	interactive bool
	// given is the group of the job that dlm has put in the foreground, or 0.
	given int
}

func openTerminal(group int) *terminal {
	t := &terminal{group: group, own: unix.Getpgrp()}
	f, err := os.OpenFile("/dev/tty", os.O_RDWR, 0)
	if err != nil {
		return t
	}
	t.f = f
	t.interactive = stdio.IsTerminal(os.Stdin) && stdio.IsTerminal(os.Stdout)
	return t
}

func (t *terminal) exists() bool { return t.f != nil }

func (t *terminal) foreground() int {
	pgrp, err := unix.IoctlGetInt(int(t.f.Fd()), unix.TIOCGPGRP)
	if err != nil {
		return 0
	}
	return pgrp
}

// giveIfInteractive puts the command's group in the foreground, if dlm's group is there now and neither
// standard input nor output is redirected.
func (t *terminal) giveIfInteractive() {
	if t.f != nil && t.interactive && t.foreground() == t.own {
		t.give(t.group)
	}
}

// isWith reports whether dlm has put the group in the foreground, and it is still there.
func (t *terminal) isWith(group int) bool {
	return group != 0 && t.given == group && t.foreground() == group
}

// give puts a group of the job in the foreground, and reports whether it has. It does so only if the
// foreground group is dlm's own, or one that dlm has put there.
func (t *terminal) give(group int) bool {
	ours := t.f != nil && (t.foreground() == t.own || t.isWith(t.given))
	if !ours || !t.set(group) {
		return false
	}
	t.given = group
	return true
}

// reclaim returns dlm's group to the foreground, if the job's is still there.
func (t *terminal) reclaim() {
	if t.isWith(t.given) {
		t.set(t.own)
	}
	t.given = 0
}

// set puts a group in the foreground, like tcsetpgrp. If dlm is in the background, it first ignores
// SIGTTOU, which would stop it. Go cannot undo that, but the command has already been started by then,
// and so does not inherit the ignored signal.
func (t *terminal) set(pgrp int) bool {
	if t.foreground() != t.own {
		signal.Ignore(unix.SIGTTOU)
	}
	return unix.IoctlSetPointerInt(int(t.f.Fd()), unix.TIOCSPGRP, pgrp) == nil
}

func (t *terminal) close() {
	if t.f != nil {
		t.f.Close()
	}
}
