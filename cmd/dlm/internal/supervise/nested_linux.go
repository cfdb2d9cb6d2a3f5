package supervise

import (
	"errors"
	"fmt"
	"io/fs"
	"os"

	"golang.org/x/sys/unix"
)

// watchLeftovers returns a function that reports whether a nested command, which is still running, may
// have left processes other than daemons. Those are in its session, and have inherited its socket.
func watchLeftovers(command int, socket uint64) (remain func() bool) {
	step, visible := stat(command)
	return func() bool { return !visible || socket == 0 || sessionHasSocket(step, socket) }
}

// sessionHasSocket repeats its search among new processes, because one may fork and exit meanwhile.
func sessionHasSocket(step process, socket uint64) bool {
	seen := map[int]bool{}
	for range maxPasses {
		complete := true
		for _, pid := range allPIDs() {
			if seen[pid] {
				continue
			}
			seen[pid] = true
			if session, err := unix.Getsid(pid); err == nil && session != step.session {
				continue
			}
			complete = false
			has, err := hasSocket(pid, socket)
			if has || errors.Is(err, fs.ErrPermission) && orphanedSince(step, pid) {
				return true
			}
		}
		if complete {
			return false
		}
	}
	return true
}

func hasSocket(pid int, inode uint64) (bool, error) {
	dir, want := fmt.Sprintf("/proc/%d/fd/", pid), fmt.Sprintf("socket:[%d]", inode)
	descriptors, err := os.ReadDir(dir)
	for _, fd := range descriptors {
		target, err := os.Readlink(dir + fd.Name())
		if target == want || errors.Is(err, fs.ErrPermission) {
			return err == nil, err
		}
	}
	return false, err
}

// orphanedSince reports whether dlm has adopted the process, or an ancestor, that is newer than step.
func orphanedSince(step process, pid int) bool {
	for p, ok := stat(pid); ok && p.newerThan(step); p, ok = stat(p.parent) {
		if p.parent == os.Getpid() {
			return true
		}
	}
	return false
}
