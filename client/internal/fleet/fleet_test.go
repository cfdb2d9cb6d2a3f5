package fleet

import (
	"slices"
	"testing"
	"time"

	dlmv1 "dlm/api/dlm/v1"
)

const ms = time.Millisecond

func holders(count int) (all []*dlmv1.Holder) {
	for token := count; token > 0; token-- { // the order of a lookup must not matter
		all = append(all, &dlmv1.Holder{Token: uint64(token)})
	}
	return all
}

func TestSharesFollowTheConvention(t *testing.T) {
	for n := 1; n <= 40; n++ {
		for m := 1; m <= n; m++ {
			sum := 0
			for rank := range m {
				share, isMember := Share(n, holders(m), uint64(rank+1))
				if want := (n + m - 1 - rank) / m; share != want || !isMember {
					t.Fatalf("rank %d of %d gets %d of %d (member: %t), want %d", rank, m, share, n, isMember, want)
				}
				sum += share
			}
			if sum != n {
				t.Fatalf("%d members share %d of %d partitions", m, sum, n)
			}
		}
	}
}

func TestRevokedHoldersAreNoMembers(t *testing.T) {
	all := []*dlmv1.Holder{{Token: 1, Revoked: true}, {Token: 2}, {Token: 3}}
	for own, want := range map[uint64]int{1: 0, 2: 4, 3: 3, 4: 0} {
		if share, isMember := Share(7, all, own); share != want || isMember != (want > 0) {
			t.Errorf("token %d gets %d (member: %t), want %d", own, share, isMember, want)
		}
	}
}

func TestLookupTimes(t *testing.T) {
	var l Lookups
	beginAt := func(at time.Duration) {
		t.Helper()
		if next, ok := l.Next(); next != at || !ok || l.Begin(at-1) || !l.Begin(at) {
			t.Fatalf("the next lookup is at %v (%t), want %v", next, ok, at)
		}
	}
	beginAt(0)
	l.End(10 * ms)
	beginAt(1010 * ms) // there is no watch yet

	l.Changed()
	l.Changed()
	if l.Begin(time.Hour) {
		t.Fatal("a lookup begins while one is in flight")
	}
	l.End(1020 * ms)
	beginAt(1260 * ms) // one for both changes

	l.End(9000 * ms)
	beginAt(14000 * ms) // a slow lookup delays the next

	l.WatchFailed()
	l.End(14000 * ms)
	beginAt(15000 * ms)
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
