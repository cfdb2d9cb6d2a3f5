//go:build linux || darwin

package supervise

import (
	"syscall"
	"time"

	"golang.org/x/sys/unix"
)

// signalGroup signals a process group. After SIGTERM it resumes stopped processes, so that they can
// handle the signal.
func signalGroup(group int, sig syscall.Signal) {
	_ = unix.Kill(-group, sig)
	if sig == unix.SIGTERM {
		_ = unix.Kill(-group, unix.SIGCONT)
	}
}

// killMembers kills all processes of a group except its leader. It repeats because they may fork
// meanwhile, and gives up after 100 ms.
func killMembers(group int) (gone bool) {
	for end := time.Now().Add(100 * time.Millisecond); time.Now().Before(end); {
		left := groupMembers(group)
		if len(left) == 0 {
			return true
		}
		killAll(left)
		time.Sleep(time.Millisecond)
	}
	return false
}

// killAll kills members of a group, and the commands that they run under a nested dlm.
func killAll(members []int) {
	findNested(members).kill()
	for _, pid := range members {
		_ = unix.Kill(pid, unix.SIGKILL)
	}
}

// nested lists the groups of the commands that run under a nested dlm. They run under our lock too,
// and their dlm can forward every signal except SIGKILL.
type nested []int

// findNested reads the list of all processes, which is slow on a busy machine. So callers with a
// deadline for SIGKILL call it when they send SIGTERM.
func findNested(members []int) (all nested) {
	for _, group := range ledByChildren(members) {
		if isWatchdog(group) {
			all = append(append(all, group), findNested(groupMembers(group))...)
		}
	}
	return all
}

// kill also kills the nested watchdogs, so their locks are left to expire.
func (all nested) kill() {
	for _, group := range all {
		if isWatchdog(group) { // else the group has ended, and its ID may have been reused
			signalGroup(group, unix.SIGKILL)
		}
	}
}
