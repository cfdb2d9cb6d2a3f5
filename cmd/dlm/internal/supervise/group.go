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
	if sig == unix.SIGKILL {
		killNested(groupMembers(group))
	}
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
	killNested(members)
	for _, pid := range members {
		_ = unix.Kill(pid, unix.SIGKILL)
	}
}

// killNested kills the command of each nested dlm among members. That command runs under our lock
// too, but in a group of its own, and its dlm can forward every signal except SIGKILL. The nested
// watchdog survives, and releases the nested lock.
func killNested(members []int) {
	for _, group := range nestedGroups(members) {
		killMembers(group)
	}
}
