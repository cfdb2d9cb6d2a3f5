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
		for _, pid := range left {
			_ = unix.Kill(pid, unix.SIGKILL)
		}
		time.Sleep(time.Millisecond)
	}
	return false
}
