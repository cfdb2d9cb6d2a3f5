package fleet

import (
	"errors"
	"slices"
	"testing"
	"time"

	"dlm/internal/fleetvalue"
)

const (
	sec   = time.Second
	ttl   = 30 * sec
	grace = 5 * sec
)

var errDown = errors.New("down")

func TestBackoffDoublesUpToAQuarterOfTheTTL(t *testing.T) {
	r := Run{TTL: ttl}
	var pauses []time.Duration
	for _, err := range []error{errDown, errDown, errDown, errDown, errDown, nil, errDown} {
		r.Called(0)
		pauses = append(pauses, r.Returned(0, err))
	}
	r.Called(0)
	pauses = append(pauses, r.Returned(ttl, errDown)) // it has run for a TTL
	want := []time.Duration{sec, 2 * sec, 4 * sec, 7500 * ms, 7500 * ms, sec, sec, sec}
	if !slices.Equal(pauses, want) {
		t.Errorf("the pauses are %v, want %v", pauses, want)
	}
}

func TestSlowFailuresFormASeries(t *testing.T) {
	for _, timeout := range []time.Duration{ttl, 127 * sec} {
		r := Run{TTL: ttl}
		now := time.Duration(0)
		for i, lasts := range []time.Duration{time.Hour, timeout, timeout} {
			r.Called(now)
			now += lasts
			now += r.Returned(now, errDown)
			if r.keepsFailing(now) != (i == 2) {
				t.Errorf("timeout %v, failure %d: keepsFailing is %t", timeout, i+1, r.keepsFailing(now))
			}
		}
		r.Called(now)
		end := now + min(2*timeout, 150*sec)
		if r.State(end-1) != Failing || r.State(end) != Running {
			t.Errorf("timeout %v: the run is %s, and then %s", timeout, r.State(end-1), r.State(end))
		}
	}
}

// unwellAt returns the second at which a worker becomes unwell, or 0. Each partition fails once a second until
// the second that failsUntil has for it, and then runs.
func unwellAt(failsUntil []int, witness func(second int) uint64) int {
	var w Work[int]
	for _, until := range failsUntil {
		w.Add(until, ttl, grace).Called(0)
	}
	for second := range 200 {
		now := time.Duration(second) * sec
		for e := range w.All() {
			if second < e.Hold {
				e.Returned(now, errDown)
				e.Called(now)
			}
		}
		w.SetWitness(witness(second))
		if w.Judge(now).IsUnwell() {
			return second
		}
	}
	return 0
}

func TestWhenFailuresMakeAWorkerUnwell(t *testing.T) {
	const always = 1000
	steady := func(int) uint64 { return 7 }
	for name, c := range map[string]struct {
		failsUntil []int
		witness    func(int) uint64
		want       int
	}{
		"all work fails":           {[]int{always, always}, steady, 31},
		"its only partition fails": {[]int{always}, steady, 0},
		"one partition fails":      {[]int{always, 0}, steady, 0},
		"the other has recovered":  {[]int{always, 10}, steady, 0},
		"everybody's work fails":   {[]int{always, always}, func(int) uint64 { return 0 }, 0},
		"the others recover":       {[]int{always, always}, func(s int) uint64 { return uint64(s / 100) }, 130},
		"the witnesses keep dying": {[]int{always, always}, func(s int) uint64 { return uint64(1 + s/20) }, 0},
	} {
		if got := unwellAt(c.failsUntil, c.witness); got != c.want {
			t.Errorf("%s: unwell at second %d, want %d", name, got, c.want)
		}
	}
}

func TestOverdueWorkMakesAWorkerUnwellOnlyAfterALoss(t *testing.T) {
	var w Work[int]
	e := w.Add(0, ttl, grace)
	e.Called(0)
	e.Stopped(0)
	if e.State(2*grace-1) != Stopping || e.State(2*grace) != Hung || w.Judge(time.Hour) != fleetvalue.Healthy {
		t.Errorf("after a planned stop, the run is %s and the worker %q", e.State(2*grace), w.Judge(time.Hour))
	}
	e.Lost(time.Hour)
	if health := w.Judge(time.Hour); health != fleetvalue.UnwellHung {
		t.Errorf("after a loss, the worker is %q", health)
	}
	w.Remove(e)
	if health := w.Judge(time.Hour); health != fleetvalue.Healthy {
		t.Errorf("after the work has returned, the worker is %q", health)
	}
}

func TestChangesAreBoundedAndRepeated(t *testing.T) {
	var w Work[int]
	for i := range MaxWaiting + 1 {
		e := w.Add(i, ttl, grace)
		e.Called(0)
		e.Stopped(0)
	}
	first := w.Changes(time.Hour)
	if len(first) != MaxWaiting {
		t.Fatalf("%d changes begin", len(first))
	}
	for _, c := range first[1:] {
		c.Done()
	}
	var got []int
	for _, c := range w.Changes(time.Hour) {
		got = append(got, c.Entry.Hold)
	}
	if !slices.Equal(got, []int{0, MaxWaiting}) {
		t.Errorf("the next changes are for %v", got)
	}
}
