package supervise

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"slices"

	"golang.org/x/sys/unix"

	"dlm/cmd/dlm/internal/process/jobend"
)

// watchLeftovers must be called while the command of a nested `dlm lock` still runs. It returns a
// function that reports whether that command may have left processes other than daemons. Such processes
// have inherited its connection to the control socket, whose inode is socket. They are in the command's
// Unix session, or in one that suSessions returns.
func watchLeftovers(command int, socket uint64, suSessions func() []int) (remain func() bool) {
	step, visible := stat(command)
	if !visible || socket == 0 {
		return func() bool { return true }
	}
	l := &leftovers{step: step, socket: fmt.Sprintf("socket:[%d]", socket), suSessions: suSessions, allPIDs: allPIDs}
	return l.remain
}

// leftovers finds the processes that a nested command has left.
type leftovers struct {
	step       process
	socket     string // as a link in /proc shows it
	suSessions func() []int
	allPIDs    func() []int

	// The last leftover process that was found. While it runs, there is no need to search all processes.
	pid, session int
	descriptor   string
}

func (l *leftovers) remain() bool {
	if l.lastRemains() || l.search([]int{l.step.session}) {
		return true
	}
	sessions := l.suSessions() // asked last, when any su of the nested command has exited
	return len(sessions) > 0 && l.search(sessions)
}

func (l *leftovers) lastRemains() bool {
	session, err := unix.Getsid(l.pid)
	if l.pid == 0 || err != nil || session != l.session || isIdleHelper(l.pid) {
		return false
	}
	target, _ := os.Readlink(l.descriptor)
	return target == l.socket || l.mayHaveSocket(l.pid)
}

// search looks in the given sessions for a process that has the socket. It repeats the scan among new
// processes, because a process may fork and exit during a scan.
func (l *leftovers) search(sessions []int) bool {
	seen := map[int]bool{}
	for range maxPasses {
		complete := true
		for _, pid := range l.allPIDs() {
			if seen[pid] {
				continue
			}
			seen[pid] = true
			session, err := unix.Getsid(pid)
			if err == nil && !slices.Contains(sessions, session) {
				continue
			}
			complete = false
			if l.mayHaveSocket(pid) && !isIdleHelper(pid) {
				l.pid, l.session = pid, session
				return true
			}
		}
		if complete {
			return false
		}
	}
	return true
}

func isIdleHelper(pid int) bool {
	p, _ := stat(pid)
	return p.program().Helper() == jobend.Idle
}

func (l *leftovers) mayHaveSocket(pid int) bool {
	var err error
	l.descriptor, err = findDescriptor(pid, l.socket)
	if errors.Is(err, fs.ErrPermission) {
		return orphanedSince(l.step, pid)
	}
	return l.descriptor != ""
}

// findDescriptor returns the process's link in /proc that has the wanted target, or "".
func findDescriptor(pid int, want string) (link string, err error) {
	dir := fmt.Sprintf("/proc/%d/fd/", pid)
	descriptors, err := os.ReadDir(dir)
	for _, fd := range descriptors {
		target, err := os.Readlink(dir + fd.Name())
		if target == want || errors.Is(err, fs.ErrPermission) {
			return dir + fd.Name(), err
		}
	}
	return "", err
}

// orphanedSince reports whether dlm has adopted the process or one of its ancestors. It considers only
// processes that started after step.
func orphanedSince(step process, pid int) bool {
	for p, ok := stat(pid); ok && p.newerThan(step); p, ok = stat(p.parent) {
		if p.parent == os.Getpid() {
			return true
		}
	}
	return false
}
