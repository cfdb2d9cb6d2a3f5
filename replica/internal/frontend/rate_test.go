package frontend

import (
	"testing"
	"time"
)

// A client gets what its quota is in the long run, and a second's worth at once after a rest. Others notice nothing.
func TestRates(t *testing.T) {
	var r rateLimiter
	now := time.Hour
	many := func(principal string, limit uint64, tries int) (n int) {
		for range tries {
			if r.allow(principal, limit, now) {
				n++
			}
		}
		return n
	}
	if got := many("ci", 10, 100); got != 10 {
		t.Errorf("at once %d are let in, want 10", got)
	}
	if got := many("bob", 10, 10); got != 10 {
		t.Errorf("beside it another client makes %d, want 10", got)
	}
	total := 0
	for range 10_000 { // ten seconds
		now += time.Millisecond
		total += many("ci", 10, 3)
	}
	if total != 100 {
		t.Errorf("in ten seconds %d are let in, want 100", total)
	}
	for _, rest := range []time.Duration{500 * time.Millisecond, time.Second, 1500 * time.Millisecond, time.Hour} {
		now += rest
		if got, want := many("ci", 10, 100), min(10, int(rest/(100*time.Millisecond))); got != want {
			t.Errorf("after %v %d are let in, want %d", rest, got, want)
		}
	}
	if len(r.paid)+len(r.previous) > 2 {
		t.Errorf("it remembers %v and %v", r.paid, r.previous)
	}
}

// The first request is counted even if the clock has only just started.
func TestRatesJustAfterBoot(t *testing.T) {
	var r rateLimiter
	if !r.allow("ci", 1, time.Millisecond) || r.allow("ci", 1, 2*time.Millisecond) {
		t.Error("a quota of one request a second did not admit exactly the first of two")
	}
}
