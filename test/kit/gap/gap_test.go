package gap

import (
	"testing"
	"time"
)

func TestSilence(t *testing.T) {
	start := time.Now()
	at := func(ms int) time.Time { return start.Add(time.Duration(ms) * time.Millisecond) }
	// Grants before the signal at 10, a late answer at 12, silence until 95, and another client's first grant at 130.
	grants := []granted{{at(2), 0}, {at(9), 1}, {at(12), 0}, {at(95), 0}, {at(99), 0}, {at(130), 1}}
	began, ended := silence(grants, at(10), at(1000))
	if began != at(12) || ended != at(95) {
		t.Errorf("silence from %v to %v, want 12 to 95 ms", began.Sub(start), ended.Sub(start))
	}
	if all := everybody(grants, at(10), 2); all != at(130) {
		t.Errorf("everybody has had one after %v, want 130 ms", all.Sub(start))
	}
	if all := everybody(grants, at(96), 3); !all.IsZero() {
		t.Errorf("three clients have had one after %v, and there are two", all.Sub(start))
	}
	if wait := longestWait(grants, at(10), at(90)); wait != 120*time.Millisecond { // the other client's, from the signal on
		t.Errorf("a client waited for %v, want 120 ms", wait)
	}
	if wait := longestWait(grants, at(96), at(1000)); wait != 34*time.Millisecond {
		t.Errorf("a client waited for %v, want 34 ms", wait)
	}
	if got, want := spread([]time.Duration{3 * time.Millisecond, time.Millisecond, 2500 * time.Microsecond}), "2.5 (1 to 3)"; got != want {
		t.Errorf("got %s, want %s", got, want)
	}
}
