package route

import (
	"cmp"
	"slices"
	"time"
)

// A search dials the endpoints in turn, one at a time. Earlier attempts stay open, because a
// follower holds a connection until there is a leader, and because a slow route is better than none.
// timing.go decides when each dial may be made.

// search is the state of looking for a link.
type search struct {
	began  time.Duration
	former *endpoint // of the link that has ended or fallen silent; nil before the first
	turns  bool      // some endpoint has had a turn

	next         dialTimes     // of the next dial, by rules 1 and 2
	idleFrom     time.Duration // when a client without a call may dial at all
	patientUntil time.Duration // how long to wait for the queued connections, by rule 3
	reroute      dialTimes     // of the first dial that the leader would have to serve, by rule 4
}

// beginSearch is called when the link has ended, or has been silent since the given time.
func (r *Router) beginSearch(now, since time.Duration) {
	s, former := &r.search, r.link.to
	s.former, s.began, s.idleFrom = former, now, 0
	s.reroute = r.rerouteAt(now, since)
	for _, p := range r.endpoints {
		p.check.planned = false
	}

	// The route has just carried a hello, so a leader that has not answered yet is busy with the
	// other clients that it has greeted.
	if r.state == Suspect && !r.link.answered && r.host.MayWait() {
		s.idleFrom = r.latestDial(now)
	}

	// Without a standby, a member that has failed goes last. Any other address keeps its place,
	// because it may lead to another member next time.
	isMember := r.rank(former) >= 0 || len(r.members) == 0
	if isMember && !r.hasStandby() {
		former.turn, s.turns = max(former.turn, r.link.id), true
	}
}

// attemptFailed decides when to try again after a connection has ended without a leader's hello.
func (r *Router) attemptFailed(now time.Duration, c *conn) {
	p, resting := c.to, c.to.restUntil
	p.failed = true
	r.backOff(c.dialedAt, p) // the time for which a follower held the connection counts

	// A slow refusal is a sign of load, so the connections that are still queued keep their time.
	wasSlow := c.phase == queued && now-c.queuedAt >= r.cfg.AttemptTimeout/2
	if wasSlow && len(r.queuedAt(p)) > 0 {
		p.restUntil = max(p.restUntil, resting)
	}
	if !r.hasStandby() {
		return
	}
	// The member is probably down, and the others can do without it. If it was the leader, its
	// successor is busy greeting the clients.
	p.restUntil += r.cfg.BackoffMax
	if s := &r.search; p == s.former && r.host.MayWait() {
		s.reroute.withoutCall = max(s.reroute.withoutCall, now+min((r.latestDial(now)-now)/2, r.cfg.BackoffMax))
	}
}

// endSearch closes the connections that would only duplicate the link. Probes go on.
func (r *Router) endSearch() {
	r.closeAll(func(c *conn) bool {
		if c.phase == greeted { // a newer leader may be waiting for its turn; see letsOthersGoFirst
			return c.hello.GetTerm() <= r.link.hello.GetTerm()
		}
		return c.pending() && (!c.probe || c.to == r.link.to)
	})
}

// Worked reports that the link has carried out a request, so the next search starts afresh.
func (r *Router) Worked() {
	if r.search.turns && r.state != Searching {
		r.search.turns = false
		for _, p := range r.endpoints {
			p.turn = 0
			p.backoff.Reset()
		}
	}
}

// continueSearch dials the best endpoint whose time has come.
func (r *Router) continueSearch(now time.Duration) {
	if r.state == Linked || r.bestGreeted() != nil || r.awaitsProbes(now) {
		return
	}
	var best *endpoint
	for _, p := range r.endpoints {
		if !r.reached(now, r.dialAt(p)) {
			continue
		}
		if best == nil || cmp.Or(cmp.Compare(p.turn, best.turn), r.priority(p)-r.priority(best)) < 0 {
			best = p
		}
	}
	if best != nil {
		r.takeTurn(now, r.open(now, best, r.onlyProbes(best)))
	}
}

// onlyProbes reports whether a follower at the endpoint is to stand by instead of forwarding. A
// forwarded connection costs the leader a handshake, and the later move to a direct one another.
func (r *Router) onlyProbes(p *endpoint) bool {
	if p.useless || r.standsByAt(p) {
		return false // there is nothing more to learn from a probe
	}
	return r.hasStandby() || !r.calling && r.rank(p) >= 0
}

// priority orders the endpoints that have not had their turn; lower is better.
func (r *Router) priority(p *endpoint) int {
	order := r.rank(p)
	if order < 0 {
		order = maxLearned
	}
	switch {
	case r.linksAt(p) && order == maxLearned:
		return order + 1
	case p.failed:
		return order + 4*maxLearned
	case !p.met && !r.isListed(p):
		return order + 2*maxLearned
	}
	return order
}

// takeTurn counts a new connection as a step of the search.
func (r *Router) takeTurn(now time.Duration, c *conn) {
	c.to.turn, r.search.turns = c.id, true
	if len(r.queuedAt(c.to)) > 0 { // one more is enough, whichever member it goes to
		r.search.patientUntil = now + r.jittered(r.queueTime(now, c.to))
	}
	c.to.restUntil = now + r.jittered(r.redialAfter(c.to))
	r.pace(now, r.jittered(r.gap()), r.maxDialDelay(now)/2)
	r.wake = min(r.wake, r.search.next.withCall)
}

// redialAfter is how long an endpoint is left to accept a connection.
func (r *Router) redialAfter(p *endpoint) time.Duration {
	switch {
	case r.identity.cluster == nil:
		return r.cfg.AttemptTimeout / 2
	case r.grouped && r.rank(p) < 0: // a load balancer may pass the next one to a better member
		return min(r.cfg.AttemptTimeout, max(minSilence, 2*r.latency.usual))
	}
	return r.cfg.AttemptTimeout
}

// backOff keeps the search away from an endpoint for a while, counted from since.
func (r *Router) backOff(since time.Duration, p *endpoint) {
	p.restUntil = since + p.backoff.Next(r.rng, r.cfg.BackoffMin, r.cfg.BackoffMax)
}

// Resolved reports the HOST:PORT addresses that the name in a Dial stands for. It returns what to
// dial instead, or false if that connection is no longer wanted.
func (r *Router) Resolved(now time.Duration, d Dial, addresses []string) (Dial, bool) {
	r.resolve(now, d, addresses, r.identity.cluster == nil)
	r.wake = now
	c := r.find(d.Conn)
	if c == nil || c.phase != dialing {
		return d, false
	}
	// The name may turn out to stand for a server that has answered already.
	twin := func(o *conn) bool { return o.to != c.to && r.target(o.to) == r.target(c.to) && !o.pending() }
	redundant := c.probe && r.state != Searching && (twin(r.link.conn) || r.has(twin))
	if redundant {
		c.to.cluster, c.to.useless = r.identity.cluster, true
	}
	if redundant || !slices.Contains(r.endpoints, c.to) {
		r.close(c)
		r.hurry()
		return d, false
	}
	c.probe = c.probe || c.survey && r.severalListed()
	return r.dialOf(now, c), true
}
