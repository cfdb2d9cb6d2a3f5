package steady

import (
	"sync"
	"sync/atomic"
	"time"

	"dlm/internal/slew"
)

// Awake returns the time since an arbitrary origin, excluding any time that the machine was suspended.
func Awake() time.Duration { return system{}.awake() }

// Now is like Awake, but includes time in suspend. It may overestimate that time, but never
// underestimates it.
func Now() time.Duration { return machine().now() }

// Boottime converts a deadline from Now's clock to CLOCK_BOOTTIME, or this system's equivalent. The
// result is reached no later than the deadline, however the two clocks drift. The safety margin shrinks
// as the deadline approaches.
func Boottime(at time.Duration) time.Duration {
	boot := system{}.boottime() // read first, so that a delay makes the result earlier
	left := at - Now()
	if left > 0 {
		left = slew.Least(left)
	}
	return boot + left
}

// Shared converts a time of Now for another process on this machine, which converts it back with Own.
// The clocks of two processes differ, because each adds 3 s for every suspend that it observed.
func Shared(at time.Duration) time.Duration { return at - machine().spared() }

// Own converts another process's result of Shared to a time of Now.
func Own(shared time.Duration) time.Duration { return shared + machine().spared() }

var machine = sync.OnceValue(func() *clock { return newClock(system{}) })

// sources are the kernel's clocks.
type sources interface {
	awake() time.Duration
	// offset returns the wall clock minus the monotonic clock. It changes after a suspend, and when the
	// wall clock is set.
	offset() int64
	monotonic() time.Duration
	boottime() time.Duration
}

// spare is how much longer a suspend may have lasted than the kernel reports.
const spare = 3 * time.Second

// jitter is the tolerated error of offset, whose two clocks are not read at the same instant.
const jitter = int64(10 * time.Microsecond)

type clock struct {
	sources

	mu     sync.Mutex
	slept  time.Duration // upper bound of the total time in suspend, according to the kernel
	sleeps time.Duration // number of suspends observed

	asleep atomic.Int64 // slept + spare * sleeps
	seen   atomic.Int64 // the offset when asleep was last checked
}

func newClock(s sources) *clock {
	c := &clock{sources: s}
	offset := c.offset()
	_, c.slept = c.sleep()
	c.asleep.Store(int64(c.slept))
	c.seen.Store(offset)
	return c
}

func (c *clock) now() time.Duration {
	// Read the offset last, so that the result includes every suspend that ended before this call.
	awake := c.awake()
	if o := c.offset(); o-c.seen.Load() > jitter || c.seen.Load()-o > jitter {
		c.look(o)
	}
	return awake + time.Duration(c.asleep.Load())
}

// look handles a change of the offset. If a suspend caused it, look adds that to asleep.
func (c *clock) look(offset int64) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if least, most := c.sleep(); least > c.slept+rounding {
		c.slept = most
		c.sleeps++
		c.asleep.Store(int64(c.slept + spare*c.sleeps))
	}
	c.seen.Store(offset) // last, so that a reader that sees the offset also sees the new asleep
}

// sleep returns bounds for the total time in suspend. If the process is preempted between the readings,
// it retries with twice the tolerance.
func (c *clock) sleep() (least, most time.Duration) {
	for width := 20 * time.Microsecond; ; width *= 2 {
		before := c.monotonic()
		boot := c.boottime()
		after := c.monotonic()
		if after-before <= width {
			return boot - after, boot - before
		}
	}
}

// spared returns the total margin that this process has added for the suspends that it observed.
func (c *clock) spared() time.Duration {
	c.now() // account for a suspend that has just ended
	c.mu.Lock()
	defer c.mu.Unlock()
	return spare * c.sleeps
}
