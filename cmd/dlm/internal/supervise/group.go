//go:build linux || darwin

package supervise

import (
	"errors"
	"syscall"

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

func signalEach(pids []int, sig syscall.Signal) {
	for _, pid := range pids {
		_ = unix.Kill(pid, sig)
	}
}

// unkillable returns the processes that dlm may not signal, such as those started with sudo.
func unkillable(pids []int) (found []int) {
	for _, pid := range pids {
		if errors.Is(unix.Kill(pid, 0), unix.EPERM) {
			found = append(found, pid)
		}
	}
	return found
}

// nested lists the groups of the commands that run under a nested dlm. They run under our lock too,
// and their dlm can forward every signal except SIGKILL.
type nested []int

// findNested reads the list of all processes, which is slow on a busy machine.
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
