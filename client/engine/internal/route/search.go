package route

import (
	"cmp"
	"slices"
	"time"
)

// A search looks for a new link. It dials the endpoints one after the other, and each such dial is that
// endpoint's turn. Earlier attempts stay open, because a follower holds a connection until there is a
// leader, and because a slow route is better than none. timing.go decides when each dial may be made.

// drawSteps is the resolution of search.draw.
const drawSteps = 1 << 10

// search is the state of looking for a link. It records what has happened, and timing.go derives the
// times of the dials from that.
type search struct {
	former *endpoint // of the link that has ended or fallen silent; nil before the first
	turns  bool      // some endpoint has had a turn

	began       time.Duration
	joinedQueue time.Duration // when the latest connection that waits in a server's queue was dialed
	dialed      bool          // the search has dialed
	forwarded   bool          // the search has asked a follower with a standby connection to forward
	draw        uint64        // random, below drawSteps; places this client's waits within their ranges
}

// beginSearch is called when the link has ended or fallen silent.
func (r *Router) beginSearch(now time.Duration) {
	former := r.link.to
	r.search = search{former: former, turns: r.search.turns, began: now, draw: r.rng.Uint64() % drawSteps}
	for _, p := range r.endpoints {
		p.check.planned = false
	}

	// Without a standby connection, the member whose link has failed is dialed last. An address that is
	// not a member's, such as a load balancer's, keeps its place in the order, because it may lead to
	// another member next time.
	isMember := r.rank(former) >= 0 || len(r.members) == 0
	if isMember && !r.hasStandby() {
		former.turn, r.search.turns = max(former.turn, r.link.id), true
	}
}

// attemptQueued notes a connection that is established, and awaits its hello.
func (r *Router) attemptQueued(now time.Duration, c *conn) {
	r.search.joinedQueue = max(r.search.joinedQueue, c.dialedAt)
	if p := c.to; !r.isMember(p) {
		p.restUntil = max(p.restUntil, c.dialedAt+r.restWhileQueued(now, p))
	}
}

// attemptFailed notes a connection that has ended without a leader's hello.
func (r *Router) attemptFailed(now time.Duration, c *conn) {
	p, resting := c.to, c.to.restUntil
	p.failed = true
	p.restUntil = c.dialedAt + r.restAfterFailure(p) // includes the time that a follower held it

	// A slow refusal is a sign of load, so the search keeps waiting for the connections that are still
	// queued.
	wasSlow := c.phase == queued && now-c.queuedAt >= r.cfg.AttemptTimeout/2
	if wasSlow && r.isQueuedAt(p) {
		p.restUntil = max(p.restUntil, resting)
	}
}

// endSearch closes the connections that would only duplicate the link. Probes go on.
func (r *Router) endSearch() {
	r.closeAll(func(c *conn) bool {
		if c.phase == greeted { // the switch to a newer leader may only be delayed; see letsOthersGoFirst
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
	d := r.demand()
	for _, p := range r.endpoints {
		if !r.reached(now, r.dialAt(p, d)) {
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

// onlyProbes reports whether a dial of the endpoint should be a probe, which a follower answers itself
// instead of forwarding it. A forwarded connection costs the leader a handshake, and the later move to a
// direct connection costs it another.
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
	s, p := &r.search, c.to
	p.turn, s.turns, s.dialed = c.id, true, true
	s.forwarded = s.forwarded || !c.probe && r.standsByAt(p)
	if r.isQueuedAt(p) { // one more queued connection is enough, to whichever member
		s.joinedQueue = now
	}
	p.restUntil = now + r.jittered(r.restAfterDial(p))
	r.wake = min(r.wake, now+r.gap())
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
		return d, false
	}
	c.probe = c.probe || c.survey && r.severalListed()
	return r.dialOf(now, c), true
}
