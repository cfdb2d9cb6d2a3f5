package route

import (
	"cmp"
	"slices"
	"time"

	"dlm/client/engine/internal/jitter"
)

// A search dials the endpoints in turn, one at a time. Earlier attempts stay open, because a
// follower holds a connection until there is a leader, and because a slow route is better than none.
// Four rules keep slowness from causing connections:
//
//  1. Dials are about a round trip apart, and each endpoint backs off.
//  2. A client that only renews also waits for a part of its lease, which spreads a fleet over time.
//  3. A queued connection is given time before another one joins the same queue.
//  4. With a standby connection, a successor would announce itself. Only the route to the leader can
//     be at fault, which is rare. So dials that the leader would have to serve come much later.

const (
	// minGap keeps clients from dialing every member during a quick election.
	minGap = 100 * time.Millisecond
	// leaseReserve is kept of a lease, with some round trips, for an election and a new connection.
	leaseReserve = 2 * time.Second
)

// search is the state of looking for a link.
type search struct {
	began  time.Duration
	former *endpoint // of the link that has ended or fallen silent; nil before the first
	turns  bool      // some endpoint has had a turn

	next         deadline      // of the next dial, by rules 1 and 2
	idleFrom     time.Duration // when a client that only renews may dial at all
	patientUntil time.Duration // how long to wait for the queued connections, by rule 3
	reroute      deadline      // of the first dial that the leader would have to serve, by rule 4
}

// deadline is one time for a client with a call in flight, and a later one for a client without.
type deadline struct{ calling, idle time.Duration }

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
	if r.state == Suspect && !r.link.answered && r.host.OnlyRenews() {
		s.idleFrom = r.lastChance(now)
	}

	// Without a standby, a member that has failed goes last. Any other address keeps its place,
	// because it may lead to another member next time.
	isMember := r.rank(former) >= 0 || len(r.members) == 0
	if isMember && !r.hasStandby() {
		former.turn, s.turns = max(former.turn, r.link.id), true
	}
}

// rerouteAt returns when to stop trusting that the route to the leader works, by rule 4.
func (r *Router) rerouteAt(now, since time.Duration) (at deadline) {
	// A call waits for half an attempt timeout, or for longer if the leader has lately been slow.
	slow := 4 * r.latency.slowest
	at.calling = since + min(max(r.cfg.AttemptTimeout/2, slow), r.host.LeaseLeft(since)/3)
	if r.state == Suspect { // the link still stands, so a slow leader gets all the time there is
		at.calling = max(at.calling, min(since+slow, r.lastChance(now)))
	}

	// A client that only renews waits for most of the time that its leases can spare.
	spare := min(r.spare(now), 3*r.cfg.BackoffMax)
	at.idle = now + jitter.Uniform(r.rng, spare*3/4, spare)
	return at
}

// lastChance is the latest time at which a new connection still saves the leases.
func (r *Router) lastChance(now time.Duration) time.Duration {
	return now + r.host.LeaseLeft(now) - leaseReserve/4 - 4*r.roundTrip()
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
	if s := &r.search; p == s.former && r.host.OnlyRenews() {
		s.reroute.idle = max(s.reroute.idle, now+min((r.lastChance(now)-now)/2, r.cfg.BackoffMax))
	}
}

// endSearch closes the connections that would only duplicate the link. Probes go on.
func (r *Router) endSearch() {
	r.closeAll(func(c *conn) bool {
		return c.phase == greeted || c.pending() && (!c.probe || c.to == r.link.to)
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

// dialAt returns when the search may dial an endpoint.
func (r *Router) dialAt(p *endpoint) time.Duration {
	if !r.isListed(p) && r.identity.cluster == nil {
		return Never
	}
	s := &r.search
	at := max(p.restUntil, r.timeOf(s.next))
	if !r.calling {
		at = max(at, s.idleFrom)
	}
	if r.isMember(p) && len(r.queuedAt(p)) > 0 {
		at = max(at, s.patientUntil)
	}
	loadsLeader := r.same(p, s.former) || !r.onlyProbes(p)
	switch {
	case !r.hasStandby():
		return at
	case loadsLeader:
	case r.calling || r.state == Searching:
		return at
	default: // even a probe is wasted if the leader is only slow
		return max(at, s.reroute.calling)
	}
	if r.firstQueued() != nil {
		at = max(at, s.patientUntil)
	}
	// A link that was reset is dialed again at once for a call. If the leader has died, that costs nothing.
	if r.state == Searching && r.calling && p == s.former && p.turn == 0 {
		return at
	}
	return max(at, r.timeOf(s.reroute))
}

func (r *Router) timeOf(d deadline) time.Duration {
	if r.calling {
		return d.calling
	}
	return max(d.calling, d.idle)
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
	r.pace(now, r.jittered(r.gap()), r.slack(now)/2)
	r.wake = min(r.wake, r.search.next.calling)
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

func (r *Router) gap() time.Duration { return max(minGap, r.roundTrip()) }

// pace delays the next dial by gap. Without a call it also waits for least or more of the slack.
func (r *Router) pace(now, gap, least time.Duration) {
	r.search.next = deadline{now + gap, now + jitter.Uniform(r.rng, least, r.slack(now))}
}

// hurry lets the search go on at once if no connection is worth waiting for.
func (r *Router) hurry() {
	if !r.has(func(c *conn) bool { return c.pending() && !c.late }) {
		r.search.next = deadline{}
	}
}

// spare is how long a client that only renews can do without a link.
func (r *Router) spare(now time.Duration) time.Duration {
	if !r.host.OnlyRenews() {
		return 0
	}
	return max(r.host.LeaseLeft(now)-leaseReserve-8*r.roundTrip(), 0)
}

// roundTrip estimates the network's share of the response time. The rest is load, which must not
// make a client dial sooner.
func (r *Router) roundTrip() time.Duration { return min(r.latency.usual, minSilence) }

// slack is how much of the spare time one dial may be put off for.
func (r *Router) slack(now time.Duration) time.Duration {
	return min(r.spare(now)/2, 2*r.cfg.BackoffMax)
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
