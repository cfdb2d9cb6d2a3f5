package failure

import "time"

// Work waits for a processor for one of two reasons. A server that is overloaded by its clients uses
// all the CPU time that it can get, and its load would follow the leadership. A starved server gets
// hardly any, because other processes take it. The process's CPU clock tells the two apart.

const (
	// usageWindow is the time over which the use of CPU time is averaged.
	usageWindow = time.Second
	// leastUsage is the CPU time per second below which no load explains a delay. The smallest
	// servers that are tested under overload get 50 ms.
	leastUsage = 20 * time.Millisecond
	// A server also counts as starved if it recently had no delay while it used usageDrop times as much
	// CPU time as it does now.
	usageDrop = 3
	// promptDelay is the longest wait for a processor that still counts as no delay.
	promptDelay = 20 * time.Millisecond
	// limitPeriod is the period of a cgroup's CPU limit. A server that has used up its quota is stopped
	// for up to this long, so the work that explains a wait may precede it by that much.
	limitPeriod = 100 * time.Millisecond
)

// Usage follows a process's CPU clock. The zero value has no readings, and is not starved.
type Usage struct {
	readings []reading // oldest first; they reach back just over usageWindow
	prompt   samples   // CPU time per second, in recent windows without a delay
	promptAt time.Duration

	// stop is the length of a recent period in which the process did not run, and counts until
	// stopUntil. Sampled delays tend to miss such a period, because a sample begins while the process
	// runs.
	stop, stopUntil time.Duration
	wait            time.Duration // see Wait

	judged  time.Duration // the value of wait when starved was last decided
	starved bool
}

type reading struct{ at, used time.Duration }

// Record takes the CPU time used so far, and how long work has lately waited for a processor (delay). A
// running process calls it at least once per interval, so a longer gap means that it was stopped.
func (u *Usage) Record(now, interval, used, delay time.Duration) {
	if len(u.readings) > 0 {
		u.recordStop(now, now-u.readings[len(u.readings)-1].at-interval)
	}
	u.wait = max(delay, u.stop)
	u.readings = append(u.readings, reading{now, used})
	for len(u.readings) > 1 && now-u.readings[1].at >= usageWindow {
		u.readings = u.readings[1:]
	}
	if now-u.readings[0].at < usageWindow {
		return
	}
	if u.wait <= promptDelay && now >= u.promptAt+usageWindow {
		u.prompt.add(u.perSecond(usageWindow))
		u.promptAt = now
	}
	// A delay is still reported for a while after its end. What the server does then says nothing
	// about its cause: an overloaded one rests, and a starved one catches up.
	isNew := (u.wait - u.judged).Abs() > u.judged/4
	if isNew {
		usage := max(u.perSecond(usageWindow), u.perSecond(u.wait+limitPeriod))
		u.judged, u.starved = u.wait, usage < max(leastUsage, u.prompt.median/usageDrop)
	}
}

func (u *Usage) recordStop(now, length time.Duration) {
	if length >= u.stop || now >= u.stopUntil {
		u.stop, u.stopUntil = max(length, 0), now+usageWindow
	}
}

// Wait returns how long work has lately waited for a processor, including stops of the whole process.
func (u *Usage) Wait() time.Duration { return u.wait }

// perSecond returns the CPU time used per second, over the given time or as far as the readings go.
func (u *Usage) perSecond(window time.Duration) time.Duration {
	first, last := u.readings[0], u.readings[len(u.readings)-1]
	for _, r := range u.readings {
		if last.at-r.at >= window {
			first = r
		}
	}
	return time.Duration(float64(last.used-first.used) / (last.at - first.at).Seconds())
}

// StarvedFor returns Wait if the server used too little CPU time for its own work to explain it, and
// otherwise 0.
func (u *Usage) StarvedFor() time.Duration {
	if !u.starved {
		return 0
	}
	return u.wait
}
