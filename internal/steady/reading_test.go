package steady

import (
	"testing"
	"time"
)

// Two processes agree on a shared deadline, although only one of them has seen a suspend.
func TestSharedDeadlineAfterASuspend(t *testing.T) {
	w := &world{raw: time.Hour}
	older := newClock(w)
	w.sleep(time.Minute)
	newer := newClock(w)
	original := machine
	defer func() { machine = original }()
	for _, pair := range [][2]*clock{{older, newer}, {newer, older}} {
		machine = func() *clock { return pair[0] }
		shared := Shared(Now() + 10*time.Second)
		machine = func() *clock { return pair[1] }
		if left := Own(shared) - Now(); left != 10*time.Second {
			t.Errorf("a deadline in 10s arrives as one in %v", left)
		}
	}
}

// The offset may have either sign, and a step of the wall clock may outweigh the suspend.
func TestSuspendCountsAtAnyOffset(t *testing.T) {
	for _, offset := range []time.Duration{-1000 * time.Hour, 1000 * time.Hour} {
		for _, step := range []time.Duration{0, -time.Hour} {
			w := &world{day: int64(offset)}
			c := newClock(w)
			w.sleep(time.Minute)
			w.day += int64(step)
			if got := c.now(); got != time.Minute+3*time.Second {
				t.Errorf("at offset %v with a step of %v, a suspend of a minute counts as %v", offset, step, got)
			}
		}
	}
}

// preempted loses the processor for a second before its first reading of boottime.
type preempted struct {
	*world
	t        *testing.T
	readings int
}

func (p *preempted) boottime() time.Duration {
	p.readings++
	if p.readings == 1 {
		p.pass(time.Second)
	}
	if p.readings > 20 {
		p.t.Fatal("the clock accepts no reading of a slow machine")
	}
	return p.world.boottime()
}

// A delay that passed for suspended time would hide a later, shorter suspend.
func TestDelayedReadingHidesNoSuspend(t *testing.T) {
	w := &world{mono: time.Hour, reading: 50 * time.Microsecond}
	c := newClock(&preempted{world: w, t: t})
	before := c.now()
	w.sleep(100 * time.Millisecond)
	if got := c.now() - before; got < spare {
		t.Errorf("a suspend counts as %v", got)
	}
}
