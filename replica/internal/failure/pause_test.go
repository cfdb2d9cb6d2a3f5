package failure

import (
	"testing"
	"time"
)

func TestPauseOutdatesHealthUntilSilenceShows(t *testing.T) {
	d := New(1, 50*time.Millisecond, 0)
	d.TickDelayed(longPause-1, nil)
	if d.Outdated() {
		t.Fatal("a short pause outdates the detector")
	}
	d.TickDelayed(longPause, nil)
	d.Tick()
	d.Heard(longPause, 2, 1, Other) // sent early in the pause
	for d.Outdated() {
		if d.Ticks() > 2*ElectionTicks {
			t.Fatal("further pauses keep the detector outdated")
		}
		d.TickDelayed(longPause, nil)
		d.Tick()
	}
	if d.Healthy(2) {
		t.Error("a member that has been silent since the pause is still healthy")
	}
}
