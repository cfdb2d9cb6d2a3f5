package supervise

import (
	"os"
	"os/signal"
	"slices"
	"time"
	"unsafe"

	"golang.org/x/sys/unix"
)

// reapOrphans reaps the processes that dlm adopts, until dlm exits; they would otherwise remain
// zombies. It skips the processes in ours, which are waited for elsewhere.
func (t *tree) reapOrphans(ours ...int) {
	t.reapedLeaders = make(chan int, 1024)
	ended := make(chan os.Signal, 1)
	signal.Notify(ended, unix.SIGCHLD)
	go func() {
		for {
			t.reap(ours)
			<-ended
		}
	}()
}

func (t *tree) reap(ours []int) {
	for pid := findZombie(unix.P_ALL, 0); pid != 0; pid = findZombie(unix.P_ALL, 0) {
		if slices.Contains(ours, pid) { // waitid would return this one again, and never the others
			t.reapByList(ours)
			return
		}
		t.reapZombie(pid)
	}
}

// reapZombie reaps an adopted process. It first records a session leader for adoptedLeaders, because the
// next list of processes will not show it.
func (t *tree) reapZombie(pid int) {
	if session, _ := unix.Getsid(pid); session == pid {
		select {
		case t.reapedLeaders <- pid:
		default:
		}
	}
	_, _ = unix.Wait4(pid, nil, unix.WNOHANG, nil)
}

// adoptedLeaders returns the session leaders, dead or alive, that have become dlm's children. Call it
// after listing the processes.
func (t *tree) adoptedLeaders() (pids []int) {
	for range len(t.reapedLeaders) {
		pids = append(pids, <-t.reapedLeaders)
	}
	for pid, p := range t.known {
		if pid == p.session && p.parent == t.dlm {
			pids = append(pids, pid)
		}
	}
	return pids
}

// findZombie returns a child that has exited, without reaping it, or 0.
func findZombie(idType, id int) int {
	var info unix.Siginfo
	_ = unix.Waitid(idType, id, &info, unix.WEXITED|unix.WNOHANG|unix.WNOWAIT, nil)
	type childInfo struct { // the fields of siginfo_t that unix.Siginfo hides
		_   [3]int32
		_   [0]uintptr
		pid int32
	}
	return int((*childInfo)(unsafe.Pointer(&info)).pid)
}

func (t *tree) reapByList(ours []int) {
	time.Sleep(10 * time.Millisecond) // one pass covers a burst of exits
	for _, pid := range allPIDs() {
		if !slices.Contains(ours, pid) && findZombie(unix.P_PID, pid) != 0 {
			t.reapZombie(pid)
		}
	}
}
