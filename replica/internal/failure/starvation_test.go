package failure

import (
	"testing"
	"time"
)

func TestUsage(t *testing.T) {
	const ms, sec = time.Millisecond, time.Second
	// phase is a time in which the server uses so much CPU time per second. With work waiting, the
	// reported delay grows meanwhile. Otherwise it is the one that has last been reached, or none.
	type report int
	const (
		none report = iota
		growing
		remembered
	)
	type phase struct {
		length, perSecond time.Duration
		delay             report
	}
	quiet := phase{5 * sec, 10 * ms, none}
	for _, c := range []struct {
		name    string
		phases  []phase
		starved bool
	}{
		{"no readings", nil, false},
		{"a small server is overloaded", []phase{quiet, {2 * sec, 50 * ms, growing}}, false},
		{"a short burst", []phase{quiet, {200 * ms, 50 * ms, growing}}, false},
		{"rest after a burst", []phase{quiet, {sec, 50 * ms, growing}, {2 * sec, 0, remembered}}, false},
		{"a limit a little below its needs", []phase{{5 * sec, 100 * ms, none}, {2 * sec, 50 * ms, growing}}, false},
		{"an earlier peak is forgotten", []phase{{5 * sec, sec, none}, quiet, {2 * sec, 50 * ms, growing}}, false},
		{"an overload is no yardstick", []phase{{5 * sec, sec, growing}, {5 * sec, 100 * ms, growing}}, false},
		{"few clients, starved", []phase{quiet, {sec, 5 * ms, growing}}, true},
		{"many clients, starved", []phase{{5 * sec, 600 * ms, none}, {2 * sec, 100 * ms, growing}}, true},
		{"catching up after a stop", []phase{quiet, {sec, 0, growing}, {100 * ms, sec, remembered}}, true},
		{"starved, then overloaded", []phase{quiet, {sec, 5 * ms, growing}, {2 * sec, sec, growing}}, false},
	} {
		var u Usage
		var now, used, delay time.Duration
		for _, p := range c.phases {
			for range p.length / (50 * ms) {
				now, used = now+50*ms, used+p.perSecond/20
				switch p.delay {
				case none:
					delay = 0
				case growing:
					delay += 50 * ms
				}
				u.Record(now, 50*ms, used, delay)
			}
		}
		if got := u.StarvedFor() > 0; got != c.starved {
			t.Errorf("%s: starved is %t", c.name, got)
		}
	}
}

func TestStopCountsWithoutSample(t *testing.T) {
	const tick = 50 * time.Millisecond
	for used, starved := range map[time.Duration]bool{time.Millisecond: true, time.Second: false} {
		var u Usage
		u.Record(0, tick, 0, 0)
		now := time.Second + tick
		u.Record(now, tick, used, 0)
		if u.Wait() != time.Second || (u.StarvedFor() > 0) != starved {
			t.Errorf("%v of CPU time between two readings: wait %v, starved for %v", used, u.Wait(), u.StarvedFor())
		}
		for end := now + usageWindow; now <= end; now += tick {
			u.Record(now, tick, used, 0)
		}
		if u.Wait() != 0 {
			t.Errorf("the stop still counts: %v", u.Wait())
		}
	}
}
