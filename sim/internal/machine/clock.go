package machine

import (
	"time"

	"dlm/internal/slew"
)

// clocks are the two clocks of a machine. Leases and stamps use the steady one. Timers use the other,
// which NTP slews.
type clocks struct {
	steady, slewed Clock
	slew           int64 // how much faster the slewed clock runs, in millionths
}

func (c *clocks) read(now time.Duration) time.Duration { return c.steady.Read(now) }

func (c *clocks) setRate(now time.Duration, ppm uint64) {
	c.steady.setRate(now, int64(ppm))
	c.slewed.setRate(now, int64(ppm)+c.slew)
}

func (c *clocks) setSlew(now time.Duration, ppm int64) {
	c.slew = ppm
	c.slewed.setRate(now, c.steady.ppm+ppm)
}

// stop makes both clocks stand still until a true time.
func (c *clocks) stop(now, until time.Duration) {
	for _, k := range []*Clock{&c.steady, &c.slewed} {
		k.localAt, k.trueAt = k.Read(now), until
	}
}

// firesAt returns the true time at which a timer fires that is set now, for a reading of the steady
// clock. Under a slew it may fire early, and is then set again.
func (c *clocks) firesAt(now, reading time.Duration) time.Duration {
	left := reading - c.read(now)
	if c.slew != 0 { // without a slew, a series of naps would end at the same instant
		left = slew.Nap(left)
	}
	return c.slewed.when(c.slewed.Read(now) + left)
}

// Clock runs ppm millionths faster than true time. The rates of all steady clocks are in
// [1, 1 + drift), so the ratio of any two is below rho.
type Clock struct {
	trueAt, localAt time.Duration // it reads localAt until trueAt, and runs from then on
	ppm             int64
}

// NewClock returns a clock that reads origin at the start of the run.
func NewClock(origin time.Duration, ppm uint64) Clock { return Clock{localAt: origin, ppm: int64(ppm)} }

// Read returns the reading at a true time.
func (c *Clock) Read(now time.Duration) time.Duration {
	d, ppm := max(now-c.trueAt, 0), time.Duration(c.ppm)
	drift := d/1_000_000*ppm + d%1_000_000*ppm/1_000_000 // in two parts, to avoid an overflow
	return c.localAt + d + drift
}

func (c *Clock) setRate(now time.Duration, ppm int64) {
	c.trueAt, c.localAt, c.ppm = max(now, c.trueAt), c.Read(now), ppm
}

// when returns the first true time at which the clock reads at least local. For a reading beyond the
// horizon it returns an earlier time, which is harmless: a timer that fires early is set again.
func (c *Clock) when(local time.Duration) time.Duration {
	const horizon = 1000 * time.Second
	d := max(0, min(local-c.localAt, horizon)) * 1_000_000 / (1_000_000 + time.Duration(c.ppm))
	for c.Read(c.trueAt+d) < min(local, c.localAt+horizon) {
		d++
	}
	return c.trueAt + d
}
