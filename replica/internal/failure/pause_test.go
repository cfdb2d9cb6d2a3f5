package failure

import (
	"testing"
	"time"
)

type pausing struct {
	*Detector
	now time.Duration
}

func newPausing() *pausing { return &pausing{Detector: New(1, 50*time.Millisecond, 0)} }

func (p *pausing) tickLate(by time.Duration) {
	p.now += p.tick + by
	p.TickDelayed(p.now, by, nil)
	p.Tick()
}

func TestShortPauseOutdatesNothing(t *testing.T) {
	p := newPausing()
	p.tickLate(longPause - 1)
	if p.Outdated(p.now) {
		t.Error("a short pause outdates the detector")
	}
}

func TestPauseOutdatesHealthUntilSilenceShows(t *testing.T) {
	for name, next := range map[string]func(*pausing){
		"one pause":        func(*pausing) {},
		"a longer timeout": func(p *pausing) { p.Delayed(1, 100*time.Millisecond) },
		"a second pause": func(p *pausing) {
			for range ElectionTicks {
				p.tickLate(0)
			}
			p.tickLate(longPause)
		},
	} {
		p := newPausing()
		p.tickLate(time.Minute)
		next(p)
		p.Heard(p.now, 2, 1, Other) // sent early in the pause
		for p.Healthy(2) {
			if !p.Outdated(p.now) {
				t.Fatalf("%s: a member that has been silent since the pause counts as healthy", name)
			}
			p.tickLate(0)
		}
		p.tickLate(0)
		if p.Outdated(p.now) {
			t.Errorf("%s: the detector is outdated although the silence shows", name)
		}
	}
}

func TestStarvationOutdatesHealthOnlyOnce(t *testing.T) {
	p := newPausing()
	p.tickLate(longPause)
	first := p.now
	for range 100 {
		p.tickLate(longPause)
		since := p.now - first
		if got := p.Outdated(p.now); got != (since < maxOutdated) {
			t.Fatalf("%v after the first pause, Outdated is %t", since, got)
		}
	}
}
