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
func reapOrphans(ours ...int) {
	ended := make(chan os.Signal, 1)
	signal.Notify(ended, unix.SIGCHLD)
	go func() {
		for {
			reap(ours)
			<-ended
		}
	}()
}

func reap(ours []int) {
	for pid := firstZombie(); pid != 0; pid = firstZombie() {
		if slices.Contains(ours, pid) { // waitid would return this one again, and never the others
			reapByList(ours)
			return
		}
		_, _ = unix.Wait4(pid, nil, unix.WNOHANG, nil)
	}
}

// firstZombie returns a child that has exited, without reaping it, or 0.
func firstZombie() int {
	var info unix.Siginfo
	_ = unix.Waitid(unix.P_ALL, 0, &info, unix.WEXITED|unix.WNOHANG|unix.WNOWAIT, nil)
	type childInfo struct { // the fields of siginfo_t that unix.Siginfo hides
		_   [3]int32
		_   [0]uintptr
		pid int32
	}
	return int((*childInfo)(unsafe.Pointer(&info)).pid)
}

func reapByList(ours []int) {
	time.Sleep(10 * time.Millisecond) // one pass covers a burst of exits
	for _, pid := range allPIDs() {
		if !slices.Contains(ours, pid) {
			_, _ = unix.Wait4(pid, nil, unix.WNOHANG, nil) // fails unless it is a child
		}
	}
}
