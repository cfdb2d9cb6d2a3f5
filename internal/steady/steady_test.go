package steady

import (
	"math/rand/v2"
	"testing"
	"time"
)

// world is a machine whose clocks a daemon slews, whose time of day somebody sets, and that sleeps.
type world struct {
	raw, mono, slept time.Duration
	day              int64
	ppm              int64
	reading          time.Duration // what it takes to read a clock
}

func (w *world) pass(d time.Duration) {
	w.raw += d
	slewed := d + d*time.Duration(w.ppm)/1_000_000
	w.mono += slewed
	w.day += int64(slewed)
}

// sleep takes d, and the kernel counts told.
func (w *world) sleep(told time.Duration) {
	w.slept += told
	w.day += int64(told)
}

func (w *world) awake() time.Duration     { w.pass(w.reading); return w.raw }
func (w *world) monotonic() time.Duration { w.pass(w.reading); return w.mono }
func (w *world) boottime() time.Duration  { w.pass(w.reading); return w.mono + w.slept }
func (w *world) offset() int64            { w.pass(w.reading); return w.day - int64(w.mono) }

func TestClockIsNotSlewed(t *testing.T) {
	w := &world{raw: time.Hour, mono: 2 * time.Hour, slept: time.Minute, reading: 100 * time.Nanosecond}
	c := newClock(w)
	for _, w.ppm = range []int64{0, 83_333, -83_333, 50_000, -100_000} {
		began, from := w.raw, c.now()
		w.pass(time.Minute)
		if got, want := c.now()-from, w.raw-began; got > want || got < want-time.Microsecond {
			t.Errorf("at %d ppm it counts %v while %v pass", w.ppm, got, want)
		}
	}
}

func TestClockCountsSleep(t *testing.T) {
	w := &world{raw: time.Hour, reading: 100 * time.Nanosecond}
	c := newClock(w)
	for _, d := range []time.Duration{time.Second, 20 * time.Millisecond, time.Hour} {
		from := c.now()
		w.sleep(d)
		// Up to 3 s of it were not counted by the kernel.
		if got := c.now() - from; got < d+spare || got > d+spare+time.Millisecond {
			t.Errorf("it counts %v for a sleep of %v", got, d)
		}
	}
}

func TestWallClockStepIsNotSleep(t *testing.T) {
	w := &world{raw: time.Hour, day: 1 << 60, reading: 100 * time.Nanosecond}
	c := newClock(w)
	for _, step := range []time.Duration{time.Hour, -time.Hour, time.Second, -time.Millisecond} {
		from := c.now()
		w.day += int64(step)
		if got := c.now() - from; got > 2*time.Microsecond {
			t.Errorf("it counts %v when the time of day is set by %v", got, step)
		}
	}
}

// Whatever happens, in whatever order: it never goes back, never counts less than the machine's time, and is ahead by no more than is
// spared for each sleep.
func TestClockIsMonotonic(t *testing.T) {
	rng := rand.New(rand.NewPCG(1, 2))
	w := &world{raw: time.Hour, day: 1 << 60, reading: 100 * time.Nanosecond}
	c := newClock(w)
	first, began, sleeps := c.now(), w.raw+w.slept, time.Duration(0)
	for last := first; sleeps < 300; {
		switch rng.IntN(5) {
		case 0:
			w.sleep(time.Duration(rng.Int64N(int64(time.Minute))) + time.Millisecond)
			sleeps++
		case 1:
			w.day += rng.Int64N(int64(time.Hour)) - int64(30*time.Minute)
		case 2:
			w.ppm = rng.Int64N(200_000) - 100_000
		default:
			w.pass(time.Duration(rng.Int64N(int64(time.Second))))
		}
		passed := w.raw + w.slept - began
		got := c.now()
		if got < last {
			t.Fatalf("it goes back, from %v to %v", last, got)
		}
		if got-first < passed || got-first > passed+sleeps*spare+time.Millisecond {
			t.Fatalf("it counts %v while %v pass, with %d sleeps", got-first, passed, sleeps)
		}
		last = got
	}
}

func TestThisMachine(t *testing.T) {
	before, awake := Now(), Awake()
	if d := Awake() - awake; d < 0 || d > 10*time.Second {
		t.Errorf("Awake counts %v between two calls", d)
	}
	boot := (system{}).boottime()
	if got := Boottime(before); got > (system{}).boottime() || got < boot-10*time.Second {
		t.Errorf("what is past was at %v, and now it is %v", got, boot)
	}
	const hour = time.Hour
	if got := Boottime(Now() + hour); got < boot+hour*7/8-time.Second || got > (system{}).boottime()+hour*7/8 {
		t.Errorf("an hour from now is at %v, and now it is %v", got, boot)
	}
	if got := Own(Shared(before)); got != before {
		t.Errorf("shared and taken back, %v is %v", before, got)
	}
}

func BenchmarkNow(b *testing.B) {
	for b.Loop() {
		Now()
	}
}

func BenchmarkAwake(b *testing.B) {
	for b.Loop() {
		Awake()
	}
}
