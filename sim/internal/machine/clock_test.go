package machine

import (
	"testing"
	"time"
)

func TestClockStaysWithinItsRate(t *testing.T) {
	c := Clock{localAt: time.Hour, ppm: 9_999}
	for _, at := range []time.Duration{0, 1, time.Second, 3 * time.Hour} {
		d := c.Read(at) - time.Hour
		if d < at || float64(d) > float64(at)*1.01 {
			t.Errorf("after %v the clock has counted %v", at, d)
		}
		if at >= time.Second && float64(d) < float64(at)*1.0099 {
			t.Errorf("after %v the clock has counted %v: it does not go at its own rate", at, d)
		}
		if at > 900*time.Second {
			continue // when does not look that far ahead
		}
		if got := c.when(c.Read(at)); got > at {
			t.Errorf("the clock reads %v at %v, but says at %v", c.Read(at), at, got)
		}
	}
}
