package supervise

import (
	"runtime"
	"syscall"

	"golang.org/x/sys/unix"
)

// killGroup sends SIGKILL to the command's group, and may be called during a scan. The watchdog leaves
// the group first, because it has yet to stop the other descendants. If it cannot leave, it dies too.
func (t *tree) killGroup() {
	if unix.Getpgrp() == t.watchdog.pid {
		leaveGroup(t.dlm)
	}
	_ = unix.Kill(-t.watchdog.pid, unix.SIGKILL)
}

// leaveGroup moves this process out of the group that it leads. A leader can only join an existing
// group, and dlm's may be gone, so leaveGroup forks a child and joins a new group that the child leads.
func leaveGroup(dlm int) {
	child, errno := forkAndExit()
	if errno != 0 { // the job may have used up a limit on processes
		group, _ := unix.Getpgid(dlm)
		_ = unix.Setpgid(0, group)
		return
	}
	_ = unix.Setpgid(child, child)
	_ = unix.Setpgid(0, child)
	go func() { _, _ = unix.Wait4(child, nil, 0, nil) }()
}

// forkAndExit makes a child that exits at once. os.StartProcess would load a program, and so could wait
// for a file system. The child has only one thread, and must not enter Go's runtime.
//
//go:nosplit
//go:norace
func forkAndExit() (child int, errno syscall.Errno) {
	first, second := uintptr(syscall.SIGCHLD), uintptr(0) // the flags and the stack
	if runtime.GOARCH == "s390x" {
		first, second = second, first
	}
	pid, _, errno := syscall.RawSyscall(syscall.SYS_CLONE, first, second, 0)
	if errno == 0 && pid == 0 {
		_, _, _ = syscall.RawSyscall(syscall.SYS_EXIT_GROUP, 0, 0, 0)
	}
	return int(pid), errno
}
