package steady

import (
	"sync"
	"sync/atomic"
	"time"

	"dlm/internal/slew"
)

// Awake is how long the machine has been awake, since any origin.
func Awake() time.Duration { return system{}.awake() }

// Now counts sleep too, and never too little.
func Now() time.Duration { return machine().now() }

// Boottime is the reading of CLOCK_BOOTTIME, or of this system's equivalent, at which Now surely
// does not show more than at, however the two part until then. The nearer it is the less is taken off.
func Boottime(at time.Duration) time.Duration {
	boot := system{}.boottime() // first: what passes in between makes the result smaller
	left := at - Now()
	if left > 0 {
		left = slew.Least(left)
	}
	return boot + left
}

// Shared is at as another process of this machine can take it, with Own. Each counts 3 s for the sleeps that it saw itself.
func Shared(at time.Duration) time.Duration { return at - machine().spared() }

// Own is the time of Now that another process has made Shared.
func Own(shared time.Duration) time.Duration { return shared + machine().spared() }

var machine = sync.OnceValue(func() *clock { return newClock(system{}) })

// sources are the kernel's clocks.
type sources interface {
	awake() time.Duration
	// offset is the time of day less the monotonic clock. It changes when the machine has slept, and when somebody sets the time of day.
	offset() int64
	monotonic() time.Duration
	boottime() time.Duration
}

// spare is what a sleep may have lasted longer than the kernel says.
const spare = 3 * time.Second

// jitter is what an offset may be off, as its two clocks are read one after the other.
const jitter = int64(10 * time.Microsecond)

type clock struct {
	sources

	mu     sync.Mutex
	slept  time.Duration // no less than what all sleeps lasted, as the kernel says
	sleeps time.Duration // that were seen

	asleep atomic.Int64 // slept + spare * sleeps
	seen   atomic.Int64 // the offset with which that was true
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
	// The offset is read last: what is returned counts every sleep that was over when this began.
	awake := c.awake()
	if o := c.offset(); o-c.seen.Load() > jitter || c.seen.Load()-o > jitter {
		c.look(o)
	}
	return awake + time.Duration(c.asleep.Load())
}

// look finds out why the offset is another one.
func (c *clock) look(offset int64) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if least, most := c.sleep(); least > c.slept+rounding {
		c.slept = most
		c.sleeps++
		c.asleep.Store(int64(c.slept + spare*c.sleeps))
	}
	c.seen.Store(offset) // last: who sees it finds the sleep counted
}

// sleep bounds what all sleeps have lasted. The process may lose the processor between two readings: then it tries again, and is
// content with less each time.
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

func (c *clock) spared() time.Duration {
	c.now() // so that the sleep which has just ended counts
	c.mu.Lock()
	defer c.mu.Unlock()
	return spare * c.sleeps
}
