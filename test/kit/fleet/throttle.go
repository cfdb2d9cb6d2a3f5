package fleet

import (
	"context"
	"sync"
	"syscall"
	"time"

	"golang.org/x/sys/unix"
)

// A CPU limit is imitated with signals, which need no control over cgroups. As in a container, a
// process that has used its share of a period is stopped for the rest of it.
const (
	limitPeriod = 100 * time.Millisecond
	limitPoll   = 2 * time.Millisecond
	// longestStop is shorter than an election timeout, so that the limit itself causes no election.
	longestStop = 2 * limitPeriod
)

// limitCPU gives each process so many cores until stop is called.
func limitCPU(ctx context.Context, cores float64, pids []int) (stop func()) {
	ctx, cancel := context.WithCancel(ctx)
	var limiters sync.WaitGroup
	for _, pid := range pids {
		limiters.Go(func() { limitProcess(ctx, cores, pid) })
	}
	return func() {
		cancel()
		limiters.Wait()
	}
}

func limitProcess(ctx context.Context, cores float64, pid int) {
	share := time.Duration(cores * float64(limitPeriod))
	budget, checked := share, time.Now()
	used, err := CPUTime(pid)
	for err == nil && sleep(ctx, limitPoll) == nil {
		before, now := used, time.Now()
		used, err = CPUTime(pid)
		earned := time.Duration(cores * float64(now.Sub(checked)))
		budget, checked = min(budget+earned-(used-before), share), now
		if err == nil && budget < 0 {
			debt := time.Duration(float64(-budget) / cores)
			_ = syscall.Kill(pid, syscall.SIGSTOP)
			_ = sleep(ctx, min(limitPeriod+debt, longestStop))
			_ = syscall.Kill(pid, syscall.SIGCONT)
		}
	}
}

// CPUTime reads a process's CPU clock. The times in /proc count in ticks, which exceed a small share.
func CPUTime(pid int) (time.Duration, error) {
	const scheduledTime = 2 // CPUCLOCK_SCHED; the clock's ID also encodes the process
	var t unix.Timespec
	err := unix.ClockGettime(int32(^pid)<<3|scheduledTime, &t)
	return time.Duration(t.Nano()), err
}
