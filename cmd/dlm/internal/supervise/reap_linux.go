package supervise

import (
	"os"
	"os/signal"
	"slices"
	"strconv"
	"time"

	"golang.org/x/sys/unix"
)

// reapOrphans does the duty of the first process of a container: it gets every process whose parent has ended, and must ask for their exit
// codes, or they stay as zombies. ours are waited for elsewhere.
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
			time.Sleep(10 * time.Millisecond) // many that end together are one search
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
