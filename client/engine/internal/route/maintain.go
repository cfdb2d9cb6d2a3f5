package route

import (
	"slices"
	"time"

	"dlm/client/engine/internal/jitter"
)

// While the link works, the router probes every endpoint whose role or cluster ID it does not know: it
// dials it, and asks a follower to answer itself instead of forwarding. One mechanism thus opens standby
// connections, checks cluster IDs and finds the direct route to the leader.

const (
	// detourTime is how long a link through a follower is used before the leader is dialed directly.
	// Most short-lived clients are done by then.
	detourTime = time.Second
	// shortLife is how many round trips a short-lived client needs to connect, lock, unlock and leave.
	shortLife = 16
	// The longest pause between two probes of an endpoint is maxPause times Config.BackoffMax.
	maxPause = 15
)

// schedule repeats a dial at growing intervals.
type schedule struct {
	planned bool
	at      time.Duration
	pause   time.Duration // the pause before the last dial
}

func (s *schedule) plan(at time.Duration) { s.planned, s.at = true, at }

// isDue plans the next dial if there is none, and reports whether its time has come.
func (r *Router) isDue(now time.Duration, s *schedule) bool {
	if !s.planned {
		s.pause = min(max(2*s.pause, r.cfg.BackoffMax), maxPause*r.cfg.BackoffMax)
		s.plan(now + jitter.Uniform(r.rng, s.pause/2, s.pause))
	}
	s.planned = !r.reached(now, s.at)
	return !s.planned
}

// maintain makes the dials that are not part of the search for a link (search.go).
func (r *Router) maintain(now time.Duration) {
	r.closeAll(func(c *conn) bool { return c.phase == standby && !slices.Contains(r.endpoints, c.to) })
	for _, p := range r.endpoints {
		switch {
		case r.state == Searching && p.check.planned: // see identity.go
			p.check.planned = false
			c := r.open(now, p, r.severalListed())
			c.survey = true
			r.takeTurn(now, c)
		case r.state == Linked && r.wantsProbe(p) && r.isDue(now, &p.check):
			r.open(now, p, true)
		}
	}
	r.replaceOutdatedLink(now)
}

func (r *Router) wantsProbe(p *endpoint) bool {
	switch {
	case r.sameTarget(p, r.link.to), r.has(func(c *conn) bool { return r.sameTarget(p, c.to) }):
		return false // that connection shows the cluster ID
	case r.isUnchecked(p):
		return true
	case p.useless, p.failed && !p.met: // an advertised address may lead nowhere from here
		return false
	}
	// One connection to each member is enough, however many addresses it has.
	connected := r.same(p, r.link.to) || r.has(func(c *conn) bool { return r.same(p, c.to) })
	return r.rank(p) >= 0 && !connected
}

// postponeMaintenance lengthens the pause before the next probes after a change of link. All clients
// have probably just moved to the new leader, which is enough load for it.
func (r *Router) postponeMaintenance() {
	for _, p := range r.endpoints {
		p.check.pause = maxPause * r.cfg.BackoffMax
	}
}

// takeMembers learns the members from the link's hello, and plans probes of the leader and its
// announced successor.
func (r *Router) takeMembers(now time.Duration) {
	h := r.link.hello
	r.grouped = len(h.GetMembers()) > 0
	if !r.cfg.ListedOnly {
		r.learn(h.GetMembers())
	}
	for _, p := range r.endpoints {
		switch {
		case r.isAt(p, h.GetNext()): // the successor holds the connection until it leads
			p.useless, p.failed = false, false
			p.check.plan(now)
		case r.rank(p) == 0:
			p.useless, p.failed = false, false
			p.check.plan(r.detourEnd(now))
		}
	}
}

// detourEnd returns when a client that is linked through a follower dials the leader directly. It
// usually waits for detourTime. A new client with long round trips does not: it would still be running
// after the wait, and each request through the follower costs it an extra round trip.
func (r *Router) detourEnd(now time.Duration) time.Duration {
	l, wait := &r.link, r.jittered(detourTime)
	isNew := r.search.former == nil && l.since == now && !l.stoodBy
	roundTrip := l.queuedAt - l.dialedAt // with a name lookup, but without the wait for a busy server
	if isNew && shortLife*roundTrip > detourTime {
		return now
	}
	return now + wait
}

// standBy keeps a connection that a follower has answered as a standby, unless that member already has
// one or its credentials are outdated.
func (r *Router) standBy(c *conn) {
	duplicate := r.has(func(o *conn) bool {
		return o.phase == standby && o.hello.GetMemberId() == c.hello.GetMemberId()
	})
	if duplicate || r.isOutdated(c) {
		c.to.useless = !r.isOutdated(c) && !r.standsByAt(c.to)
		r.close(c)
		return
	}
	c.phase, c.stoodBy = standby, true
	c.to.restUntil = 0
	c.to.check.pause = 2 * r.cfg.BackoffMax // if the member restarts, its clients return slowly
}

func (r *Router) hasStandby() bool { return r.has(func(c *conn) bool { return c.phase == standby }) }

func (r *Router) standsByAt(p *endpoint) bool {
	return r.has(func(c *conn) bool { return c.phase == standby && r.same(c.to, p) })
}
