package supervise

import (
	"os"
	"os/signal"
	"slices"
	"strconv"
	"time"

	"golang.org/x/sys/unix"
)

// reapOrphans reaps orphaned processes if dlm is process 1 of a container; they would otherwise
// remain zombies. It skips the processes in ours, which are waited for elsewhere.
func reapOrphans(ours ...int) (stop func()) {
	if os.Getpid() != 1 {
		return func() {}
	}
	ended := make(chan os.Signal, 1)
	signal.Notify(ended, unix.SIGCHLD)
	done := make(chan struct{})
	go func() {
		for {
			select {
			case <-ended:
			case <-done:
				return
			}
			reap(ours)
			time.Sleep(10 * time.Millisecond) // one scan covers a burst of exits
		}
	}()
	return func() { signal.Stop(ended); close(done) }
}

func reap(ours []int) {
	dir, err := os.Open("/proc")
	if err != nil {
		return
	}
	defer dir.Close()
	names, _ := dir.Readdirnames(-1)
	for _, name := range names {
		pid, err := strconv.Atoi(name)
		if err != nil || slices.Contains(ours, pid) {
			continue
		}
		if state, _, parent, ok := stat(pid); ok && state == "Z" && parent == os.Getpid() {
			_, _ = unix.Wait4(pid, nil, unix.WNOHANG, nil)
		}
	}
}
