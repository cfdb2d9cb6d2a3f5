package check

import (
	"slices"

	"dlm/sim/internal/observe"
)

// leaseChecker checks G2: no two running clients ever claim the same lock, unless both share it
// within its permits. It asks them after every event, and during an event when an application is
// told of a hold. That covers every instant, since holds can only end between events.
type leaseChecker struct {
	Report  observe.Reporter
	claims  []*claim
	current []*claim // the claims that were held when they were last asked about
	// invalid is set if a client has run since all claims were checked. Only then can one come back.
	invalid bool
	checks  int
	// Held asks the client. Excused reports whether an exception to G2 applies.
	Held, Excused func(*claim) bool
	// Expired reports whether the hold has expired in the log, so that the lock can be granted again.
	Expired func(*claim) bool
	// Pooled reports whether a lock may be a pool, whose holders need not agree on its permits.
	Pooled func(lock string) bool
}

// claim is a hold that a client library has reported to its application.
type claim struct {
	Client      int
	Naive       func() bool // asks a client without an engine whether it holds this; else nil
	Incarnation uint64
	Session     uint64
	Instance    uint64
	Lock        string
	Token       uint64
	Shared      bool
	Permits     uint64 // of the lock; 0 = it has none
	Weight      uint64 // how many of them it takes
	Held        bool   // the client's latest answer
	Lapsed      bool   // the client has once reported it as not held
}

// Add records a hold that is new, or that an attach has recovered.
func (l *leaseChecker) Add(c *claim) {
	for i, old := range l.claims {
		if old.Token == c.Token && old.Client == c.Client && old.Incarnation == c.Incarnation {
			l.claims = append(l.claims[:i], l.claims[i+1:]...)
			break
		}
	}
	l.claims = append(l.claims, c)
	l.ask(l.claims)
	l.forget()
}

// Invalidate makes the next Check ask about every claim.
func (l *leaseChecker) Invalidate() { l.invalid = true }

// Check is called after each event. During an event, a process that has taken over its own session
// may hold a lost lock again without having been told yet.
func (l *leaseChecker) Check() {
	// A periodic check of all claims would notice one that came back while no client ran.
	l.checks++
	if l.invalid || l.checks%64 == 0 {
		l.ask(l.claims)
		l.invalid = false
	} else {
		l.ask(l.current)
	}
	for _, c := range l.current {
		if c.Lapsed {
			l.Report.Fail("G2", "client %d holds %q under token %d again, after it had said that it does not",
				c.Client, c.Lock, c.Token)
		}
	}
}

// ask asks the libraries about some claims: all, or those that were held when it asked last.
func (l *leaseChecker) ask(claims []*claim) {
	current := l.current[:0]
	for _, c := range claims {
		c.Held = l.Held(c)
		if c.Held {
			current = append(current, c)
			if l.Expired(c) {
				l.Report.Fail("G2", "client %d says that it holds %q under token %d, which has expired in the log",
					c.Client, c.Lock, c.Token)
			}
		} else {
			c.Lapsed = true
		}
	}
	l.current = current
	if len(current) == 0 {
		return
	}
	l.Report.Checked("G2")
	if len(current) == 1 {
		return
	}
	for i, a := range current {
		for _, b := range current[i+1:] {
			if a.Lock == b.Lock && a.Token != b.Token && !(a.Shared && b.Shared) {
				l.conflict(a, b)
			}
		}
		if a.Permits > 0 {
			l.checkPermits(a)
		}
	}
}

// checkPermits requires that the claims on a semaphore stay within its permits, apart from excused ones.
func (l *leaseChecker) checkPermits(a *claim) {
	taken, believed := uint64(0), map[uint64]bool{}
	for _, b := range l.current {
		if b.Permits > a.Permits && b.Lock == a.Lock && l.Pooled(a.Lock) {
			continue // its slots may lie beyond a's permits
		}
		if b.Lock == a.Lock && !believed[b.Token] {
			believed[b.Token] = true
			taken += b.Weight
		}
	}
	if taken <= a.Permits || l.Excused(a) { // after an excused hold, the semaphore may have another size
		return
	}
	for _, b := range l.current {
		if b.Lock == a.Lock && believed[b.Token] && l.Excused(b) {
			believed[b.Token] = false
			taken -= b.Weight
		}
	}
	if taken > a.Permits {
		l.Report.Fail("G2", "clients say that they hold %d permits of %q, it has %d; one is client %d under token %d",
			taken, a.Lock, a.Permits, a.Client, a.Token)
	}
}

func (l *leaseChecker) conflict(a, b *claim) {
	if l.Excused(a) || l.Excused(b) {
		l.Report.Checked("G2 excused")
		return
	}
	l.Report.Fail("G2", "client %d says that it holds %q under token %d, and so does client %d under token %d",
		a.Client, a.Lock, a.Token, b.Client, b.Token)
}

// forget drops the oldest lapsed claims; some are kept, to see whether they come back.
func (l *leaseChecker) forget() {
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
func (l *leaseChecker) ClientDied(client int) {
	its := func(c *claim) bool { return c.Client == client }
	l.claims = slices.DeleteFunc(l.claims, its)
	l.current = slices.DeleteFunc(l.current, its)
}

// Downgrade records that an application has asked to share an exclusive hold. Its library may
// report the hold until the response arrives.
func (l *leaseChecker) Downgrade(client int, token, permits, weight uint64) {
	for _, c := range l.claims {
		if c.Client == client && c.Token == token {
			c.Shared, c.Permits, c.Weight = true, permits, weight
		}
	}
}
