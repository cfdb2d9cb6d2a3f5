package check

import "testing"

// libraries answers for each claim what the test says.
func libraries(t *testing.T, claims ...*claim) (*complaints, *leaseChecker, map[*claim]bool) {
	c, yes, excused := &complaints{t: t}, map[*claim]bool{}, map[*claim]bool{}
	l := &leaseChecker{
		Report:  c,
		Held:    func(k *claim) bool { return yes[k] },
		Excused: func(k *claim) bool { return excused[k] },
		Expired: func(k *claim) bool { return false },
	}
	for _, k := range claims {
		yes[k] = true
		l.Add(k)
	}
	return c, l, yes
}

func TestLeaseCheckerRejects(t *testing.T) {
	for _, c := range []struct {
		name  string
		a, b  claim
		wrong bool
	}{
		{"two exclusive", claim{Lock: "a", Token: 1}, claim{Client: 1, Lock: "a", Token: 2}, true},
		{"shared and exclusive", claim{Lock: "a", Token: 1, Shared: true}, claim{Client: 1, Lock: "a", Token: 2}, true},
		{"both shared", claim{Lock: "a", Token: 1, Shared: true}, claim{Client: 1, Lock: "a", Token: 2, Shared: true}, false},
		{"within the permits", claim{Lock: "a", Token: 1, Shared: true, Permits: 3, Weight: 1}, claim{Client: 1, Lock: "a", Token: 2, Shared: true, Permits: 3, Weight: 2}, false},
		{"more than the permits", claim{Lock: "a", Token: 1, Shared: true, Permits: 3, Weight: 2}, claim{Client: 1, Lock: "a", Token: 2, Shared: true, Permits: 3, Weight: 2}, true},
		{"two locks", claim{Lock: "a", Token: 1}, claim{Client: 1, Lock: "b", Token: 2}, false},
		{"one session's, before and after a takeover", claim{Lock: "a", Token: 1}, claim{Client: 1, Lock: "a", Token: 1}, false},
	} {
		// Told at once: what is only true inside an event is seen too.
		got, _, _ := libraries(t, &c.a, &c.b)
		if got.first("G2") != c.wrong {
			t.Errorf("%s: complains %q", c.name, got.got)
		}
	}
}

func TestLeaseCheckerRejectsRevivedHolds(t *testing.T) {
	a, b := &claim{Lock: "a", Token: 1}, &claim{Client: 1, Lock: "a", Token: 2}
	c, l, yes := libraries(t, a)
	yes[a] = false
	l.Check()
	yes[b] = true
	l.Add(b)
	if len(c.got) > 0 {
		t.Fatalf("complains %q of one holder after the other", c.got)
	}
	yes[b], yes[a] = false, true
	l.Invalidate()
	l.Check()
	if !c.first("G2") {
		t.Errorf("a hold that comes back after it had lapsed: complains %q, want G2", c.got)
	}
}

// Libraries that have said no are not asked while no process has run, but now and then.
func TestLeaseCheckerSkipsLapsedClaims(t *testing.T) {
	asked := 0
	l := &leaseChecker{
		Report: &complaints{t: t}, Expired: func(*claim) bool { return false },
		Held: func(*claim) bool {
			asked++
			return false
		},
	}
	l.Add(&claim{Lock: "a", Token: 1})
	l.Invalidate()
	for range 640 {
		l.Check()
	}
	if asked != 1+1+10 {
		t.Errorf("it asked %d times in 640 events of which one let a process run, want 12", asked)
	}
}

// What was revoked at once is excused until the lease as of the revoke ends, whether there is a next holder or not.
func TestLeaseCheckerRejectsExpiredHolds(t *testing.T) {
	c := &complaints{t: t}
	late := false
	l := &leaseChecker{
		Report: c, Held: func(*claim) bool { return true }, Excused: func(*claim) bool { return true },
		Expired: func(k *claim) bool { return late },
	}
	l.Add(&claim{Lock: "a", Token: 1})
	if len(c.got) > 0 {
		t.Fatalf("complains %q of one holder", c.got)
	}
	late = true
	l.Check()
	if !c.first("G2") {
		t.Errorf("a library that was never told: complains %q, want G2", c.got)
	}
}
