package check

import "slices"

// LeaseChecker checks G2: no two running clients ever claim the same lock, unless both share it
// within its permits. It asks them after every event, and during an event when an application is
// told of a hold. That covers every instant, since holds can only end between events.
type LeaseChecker struct {
	Report Reporter
	claims []*Claim
	said   []*Claim // those that were said to be held when all or these were asked last
	// invalid: a process with a library has run since all were asked. Otherwise none that said no can say yes.
	invalid bool
	checks  int
	// Held asks a library; excused says that an operator took the risk for this claim: a revoke at once, or a takeover from
	// a process that still runs.
	Held, Excused func(*Claim) bool
	// Late says that time has ended the hold in the log, so that anybody else may have the lock.
	Late func(*Claim) bool
}

// Claim is a hold that a client library has reported to its application.
type Claim struct {
	Client   int
	Naive    func(*Claim) bool // asks a client without an engine whether it holds this; else nil
	Life     uint64
	Session  uint64
	Instance uint64
	Lock     string
	Token    uint64
	Shared   bool
	Permits  uint64 // of the lock; 0 = it has none
	Weight   uint64 // how many of them it takes
	Yes      bool   // as it was asked last
	Lapsed   bool   // it said no once
}

// Add records a hold that is new, or that an attach has recovered.
func (l *LeaseChecker) Add(c *Claim) {
	for i, old := range l.claims {
		if old.Token == c.Token && old.Client == c.Client && old.Life == c.Life {
			l.claims = append(l.claims[:i], l.claims[i+1:]...)
			break
		}
	}
	l.claims = append(l.claims, c)
	l.ask(l.claims)
	l.forget()
}

// Invalidate makes the next Check ask about every claim.
func (l *LeaseChecker) Invalidate() { l.invalid = true }

// Check is called after each event. During an event, a process that has taken over its own session
// may hold a lost lock again without having been told yet.
func (l *LeaseChecker) Check() {
	// Now and then all are asked without need, so that it would be seen if one said yes again by itself.
	if l.checks++; l.invalid || l.checks%64 == 0 {
		l.ask(l.claims)
		l.invalid = false
	} else {
		l.ask(l.said)
	}
	for _, c := range l.said {
		if c.Lapsed {
			l.Report.Fail("G2", "client %d holds %q under token %d again, after it had said that it does not", c.Client, c.Lock, c.Token)
		}
	}
}

// ask asks the libraries about some claims: all, or those that were held when it asked last.
func (l *LeaseChecker) ask(claims []*Claim) {
	said := l.said[:0]
	for _, c := range claims {
		if c.Yes = l.Held(c); c.Yes {
			said = append(said, c)
			if l.Late(c) {
				l.Report.Fail("G2", "client %d says that it holds %q under token %d, and in the log the time of that hold is over",
					c.Client, c.Lock, c.Token)
			}
		} else {
			c.Lapsed = true
		}
	}
	l.said = said
	if len(said) == 0 {
		return
	}
	l.Report.Checked("G2")
	if len(said) == 1 {
		return
	}
	for i, a := range said {
		for _, b := range said[i+1:] {
			if a.Lock == b.Lock && a.Token != b.Token && !(a.Shared && b.Shared) {
				l.clash(a, b)
			}
		}
		if a.Permits > 0 {
			l.together(a)
		}
	}
}

// together checks that those who believe in permits of a lock do not believe in more than it has. What somebody took the risk for does not
// count.
func (l *LeaseChecker) together(a *Claim) {
	taken, believed := uint64(0), map[uint64]bool{}
	for _, b := range l.said {
		if b.Lock == a.Lock && !believed[b.Token] {
			believed[b.Token] = true
			taken += b.Weight
		}
	}
	if taken <= a.Permits {
		return
	}
	for _, b := range l.said {
		if b.Lock == a.Lock && believed[b.Token] && l.Excused(b) {
			believed[b.Token] = false
			taken -= b.Weight
		}
	}
	if taken > a.Permits {
		l.Report.Fail("G2", "clients say that they hold %d permits of %q, it has %d; one is client %d under token %d", taken, a.Lock, a.Permits, a.Client, a.Token)
	}
}

func (l *LeaseChecker) clash(a, b *Claim) {
	if l.Excused(a) || l.Excused(b) {
		l.Report.Checked("G2 excused")
		return
	}
	l.Report.Fail("G2", "client %d says that it holds %q under token %d, and so does client %d under token %d",
		a.Client, a.Lock, a.Token, b.Client, b.Token)
}

// forget drops the oldest lapsed claims; some are kept, to see whether they come back.
func (l *LeaseChecker) forget() {
	const kept = 24
	for i := 0; i < len(l.claims) && len(l.claims) > kept; {
		if l.claims[i].Lapsed {
			l.claims = append(l.claims[:i], l.claims[i+1:]...)
			continue
		}
		i++
	}
}

// ClientDied drops the claims of a process that has exited.
func (l *LeaseChecker) ClientDied(client int) {
	its := func(c *Claim) bool { return c.Client == client }
	l.claims = slices.DeleteFunc(l.claims, its)
	l.said = slices.DeleteFunc(l.said, its)
}

// TakenUntil returns the cluster time until which a claim may outlive its instance: the end of the
// lease when another instance took the session over. It is 0 if none did.
func (l *LogChecker) TakenUntil(c *Claim) uint64 {
	if s := l.Session(c.Session); s != nil {
		for _, t := range s.takeovers {
			if t.instance == c.Instance+1 {
				return t.formerLease
			}
		}
	}
	return 0
}

// Downgrade records that an application has asked to share an exclusive hold. Its library may
// report the hold until the response arrives.
func (l *LeaseChecker) Downgrade(client int, token, permits, weight uint64) {
	for _, c := range l.claims {
		if c.Client == client && c.Token == token {
			c.Shared, c.Permits, c.Weight = true, permits, weight
		}
	}
}
