package fleet

import (
	"slices"
	"testing"
	"time"
)

const ms = time.Millisecond

func TestLookupTimes(t *testing.T) {
	l := Lookups{Unwatched: 1}
	beginAt := func(at time.Duration) {
		t.Helper()
		if next, ok := l.Next(); next != at || !ok || l.Begin(at-1) || !l.Begin(at) {
			t.Fatalf("the next lookup is at %v (%t), want %v", next, ok, at)
		}
	}
	beginAt(0)
	l.End(10*ms, Result{Members: 3})
	beginAt(1010 * ms) // there is no watch yet

	l.Unwatched = 0
	l.Changed()
	l.Changed()
	if l.Begin(time.Hour) {
		t.Fatal("a lookup begins while one is in flight")
	}
	l.End(1020*ms, Result{Members: 3})
	beginAt(1260 * ms) // one for both changes

	l.End(9000*ms, Result{Members: 3})
	beginAt(14000 * ms) // a slow lookup delays the next

	l.Changed()
	l.End(14000*ms, Result{Members: 0})
	beginAt(15000 * ms) // after a failure

	l.End(15000*ms, Result{Members: 1000})
	beginAt(35000 * ms)

	l.End(35000*ms, Result{Members: 3, Waits: true})
	beginAt(36000 * ms)

	l.Changed()
	l.End(36000*ms, Result{Members: 1000})
	beginAt(37000 * ms)
}

func wantClaims(t *testing.T, got []Claim, want ...Claim) {
	t.Helper()
	if !slices.Equal(got, want) {
		t.Fatalf("got the claims %v, want %v", got, want)
	}
}

func TestSurplusCostsAcquiresBeforeWork(t *testing.T) {
	var c Claims
	c.SetShare(5)
	wantClaims(t, c.Begin(0), 1, 2, 3, 4, 5)
	for _, claim := range []Claim{5, 1, 3} {
		c.Granted(claim)
	}
	c.SetShare(1)
	wantClaims(t, c.Drop(), 4, 2, 3, 1)
	if c.Granted(4) {
		t.Error("a grant that has crossed its cancellation starts work")
	}

	c.Ended(0, 3) // it was dropped, so it causes no pause
	c.SetShare(2)
	wantClaims(t, c.Begin(0), 6) // without waiting for the work of claim 1
}

func TestLossesAndRefusalsCauseAPause(t *testing.T) {
	var c Claims
	c.SetShare(2)
	c.Begin(0)
	c.Granted(1)
	c.Ended(0, 1)
	wantClaims(t, c.Begin(Pause-1))
	wantClaims(t, c.Begin(Pause), 3)
	c.Ended(Pause, 2)
	wantClaims(t, c.Begin(2*Pause-1))
	wantClaims(t, c.Begin(2*Pause), 4)
}

func TestWaitingAcquiresAreBounded(t *testing.T) {
	var c Claims
	c.SetShare(1000)
	if begun := c.Begin(0); len(begun) != MaxWaiting {
		t.Fatalf("%d acquires begin, want %d", len(begun), MaxWaiting)
	}
	if _, due := c.Next(); due {
		t.Error("a further acquire is due before any grant")
	}
	c.Granted(1)
	wantClaims(t, c.Begin(0), MaxWaiting+1)
}
