package sim

import "slices"

// leaseChecker checks G2: at no instant do two libraries of running clients say that they hold the same lock, unless both
// share it, and within its permits. It asks whenever anything has happened, and inside an event when an application is told of a hold. That is
// every instant: between two events nothing can begin to be held, only end.
type leaseChecker struct {
	w      Reporter
	claims []*claim
	said   []*claim // those that were said to be held when all or these were asked last
	// stirred: a process with a library has run since all were asked. Otherwise none that said no can say yes.
	stirred bool
	checks  int
	// held asks a library; excused says that an operator took the risk for this claim: a revoke at once, or a takeover from
	// a process that still runs.
	held, excused func(*claim) bool
	// late says that time has ended the hold in the log, so that anybody else may have the lock.
	late func(*claim) bool
}

// claim is a hold that a library has told its application of.
type claim struct {
	client   int
	naive    func(*claim) bool // asks a client without an engine whether it holds this; else nil
	life     uint64
	session  uint64
	instance uint64
	lock     string
	token    uint64
	shared   bool
	permits  uint64 // of the lock; 0 = it has none
	weight   uint64 // how many of them it takes
	yes      bool   // as it was asked last
	lapsed   bool   // it said no once
}

// add notes a hold: a new one, or one that came back with an attach.
func (l *leaseChecker) add(c *claim) {
	for i, old := range l.claims {
		if old.token == c.token && old.client == c.client && old.life == c.life {
			l.claims = append(l.claims[:i], l.claims[i+1:]...)
			break
		}
	}
	l.claims = append(l.claims, c)
	l.ask(l.claims)
	l.forget()
}

// stir has all be asked after this event.
func (l *leaseChecker) stir() { l.stirred = true }

// check is called after each event. A process may take a session over from itself, and then hold anew what it had lost; in
// the midst of an event it may not have been told yet.
func (l *leaseChecker) check() {
	// Now and then all are asked without need, so that it would be seen if one said yes again by itself.
	if l.checks++; l.stirred || l.checks%64 == 0 {
		l.ask(l.claims)
		l.stirred = false
	} else {
		l.ask(l.said)
	}
	for _, c := range l.said {
		if c.lapsed {
			l.w.Fail("G2", "client %d holds %q under token %d again, after it had said that it does not", c.client, c.lock, c.token)
		}
	}
}

// ask asks the libraries about some claims: all, or those that were held when it asked last.
func (l *leaseChecker) ask(claims []*claim) {
	said := l.said[:0]
	for _, c := range claims {
		if c.yes = l.held(c); c.yes {
			said = append(said, c)
			if l.late(c) {
				l.w.Fail("G2", "client %d says that it holds %q under token %d, and in the log the time of that hold is over",
					c.client, c.lock, c.token)
			}
		} else {
			c.lapsed = true
		}
	}
	l.said = said
	if len(said) == 0 {
		return
	}
	l.w.Checked("G2")
	if len(said) == 1 {
		return
	}
	for i, a := range said {
		for _, b := range said[i+1:] {
			if a.lock == b.lock && a.token != b.token && !(a.shared && b.shared) {
				l.clash(a, b)
			}
		}
		if a.permits > 0 {
			l.together(a)
		}
	}
}

// together checks that those who believe in permits of a lock do not believe in more than it has. What somebody took the risk for does not
// count.
func (l *leaseChecker) together(a *claim) {
	taken, believed := uint64(0), map[uint64]bool{}
	for _, b := range l.said {
		if b.lock == a.lock && !believed[b.token] {
			believed[b.token] = true
			taken += b.weight
		}
	}
	if taken <= a.permits {
		return
	}
	for _, b := range l.said {
		if b.lock == a.lock && believed[b.token] && l.excused(b) {
			believed[b.token] = false
			taken -= b.weight
		}
	}
	if taken > a.permits {
		l.w.Fail("G2", "clients say that they hold %d permits of %q, it has %d; one is client %d under token %d", taken, a.lock, a.permits, a.client, a.token)
	}
}

func (l *leaseChecker) clash(a, b *claim) {
	if l.excused(a) || l.excused(b) {
		l.w.Checked("G2 excused")
		return
	}
	l.w.Fail("G2", "client %d says that it holds %q under token %d, and so does client %d under token %d",
		a.client, a.lock, a.token, b.client, b.token)
}

// forget drops the oldest lapsed claims; some are kept, to see whether they come back.
func (l *leaseChecker) forget() {
	const kept = 24
	for i := 0; i < len(l.claims) && len(l.claims) > kept; {
		if l.claims[i].lapsed {
			l.claims = append(l.claims[:i], l.claims[i+1:]...)
			continue
		}
		i++
	}
}

// clientDied: a process that is gone says nothing any more.
func (l *leaseChecker) clientDied(client int) {
	its := func(c *claim) bool { return c.client == client }
	l.claims = slices.DeleteFunc(l.claims, its)
	l.said = slices.DeleteFunc(l.said, its)
}

// takenUntil is the cluster time until which a claim may outlive its instance: the end of the lease as it was when another
// instance took the session over. 0 = none did.
func (l *logChecker) takenUntil(c *claim) uint64 {
	if s := l.session(c.session); s != nil {
		for _, t := range s.takeovers {
			if t.instance == c.instance+1 {
				return t.formerLease
			}
		}
	}
	return 0
}

// shares: an application gives up having the lock alone. Its library may say that it is held until the answer has come.
func (l *leaseChecker) shares(client int, token, permits, weight uint64) {
	for _, c := range l.claims {
		if c.client == client && c.token == token {
			c.shared, c.permits, c.weight = true, permits, weight
		}
	}
}
