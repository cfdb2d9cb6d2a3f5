package check

import "testing"

// libraries answers for each claim what the test says.
func libraries(claims ...*Claim) (*complaints, *LeaseChecker, map[*Claim]bool) {
	c, yes, excused := &complaints{}, map[*Claim]bool{}, map[*Claim]bool{}
	l := &LeaseChecker{
		Report:  c,
		Held:    func(k *Claim) bool { return yes[k] },
		Excused: func(k *Claim) bool { return excused[k] },
		Late:    func(k *Claim) bool { return false },
	}
	for _, k := range claims {
		yes[k] = true
		l.Add(k)
	}
	return c, l, yes
}

func TestLeaseChecker(t *testing.T) {
	for _, c := range []struct {
		name  string
		a, b  Claim
		wrong bool
	}{
		{"two exclusive", Claim{Lock: "a", Token: 1}, Claim{Client: 1, Lock: "a", Token: 2}, true},
		{"shared and exclusive", Claim{Lock: "a", Token: 1, Shared: true}, Claim{Client: 1, Lock: "a", Token: 2}, true},
		{"both shared", Claim{Lock: "a", Token: 1, Shared: true}, Claim{Client: 1, Lock: "a", Token: 2, Shared: true}, false},
		{"within the permits", Claim{Lock: "a", Token: 1, Shared: true, Permits: 3, Weight: 1}, Claim{Client: 1, Lock: "a", Token: 2, Shared: true, Permits: 3, Weight: 2}, false},
		{"more than the permits", Claim{Lock: "a", Token: 1, Shared: true, Permits: 3, Weight: 2}, Claim{Client: 1, Lock: "a", Token: 2, Shared: true, Permits: 3, Weight: 2}, true},
		{"two locks", Claim{Lock: "a", Token: 1}, Claim{Client: 1, Lock: "b", Token: 2}, false},
		{"one session's, before and after a takeover", Claim{Lock: "a", Token: 1}, Claim{Client: 1, Lock: "a", Token: 1}, false},
	} {
		// Told at once: what is only true inside an event is seen too.
		got, _, _ := libraries(&c.a, &c.b)
		if got.first("G2") != c.wrong {
			t.Errorf("%s: complains %q", c.name, got.got)
		}
	}
}

func TestLeaseCheckerLooksAgain(t *testing.T) {
	a, b := &Claim{Lock: "a", Token: 1}, &Claim{Client: 1, Lock: "a", Token: 2}
	c, l, yes := libraries(a)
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
func TestLeaseCheckerAsksWhoMayHaveChanged(t *testing.T) {
	asked := 0
	l := &LeaseChecker{
		Report: &complaints{}, Late: func(*Claim) bool { return false },
		Held: func(*Claim) bool {
			asked++
			return false
		},
	}
	l.Add(&Claim{Lock: "a", Token: 1})
	l.Invalidate()
	for range 640 {
		l.Check()
	}
	if asked != 1+1+10 {
		t.Errorf("it asked %d times in 640 events of which one let a process run, want 12", asked)
	}
}

// An operator's risk is excused for as long as it lasts, and no longer.
func TestLeaseCheckerExcuses(t *testing.T) {
	c := &complaints{}
	log := testLog(c)
	for i, e := range []entry{
		at(1, opening(1), opening(2), opening(3)), at(2, ask(1, 1, acquire("a"), token(10))), at(3, takingOver(1, 1, withHold(10))),
	} {
		log.enter(uint64(i+1), e)
	}
	former, second := &Claim{Session: 1, Instance: 1, Token: 10}, &Claim{Session: 1, Instance: 2, Token: 10}
	if got := log.TakenUntil(former); got != 1002 {
		t.Errorf("a taken-over session's former instance is excused until %d, its lease was until 1002", got)
	}
	if got := log.TakenUntil(second); got != 0 {
		t.Errorf("the present instance is excused until %d", got)
	}
}

// What was revoked at once is excused until the lease as of the revoke ends, whether there is a next holder or not.
func TestLeaseCheckerEndsTheExcuseOfRevokeNow(t *testing.T) {
	c := &complaints{}
	late := false
	l := &LeaseChecker{
		Report: c, Held: func(*Claim) bool { return true }, Excused: func(*Claim) bool { return true },
		Late: func(k *Claim) bool { return late },
	}
	l.Add(&Claim{Lock: "a", Token: 1})
	if len(c.got) > 0 {
		t.Fatalf("complains %q of one holder", c.got)
	}
	late = true
	l.Check()
	if !c.first("G2") {
		t.Errorf("a library that was never told: complains %q, want G2", c.got)
	}
}
