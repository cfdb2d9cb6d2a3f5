package route

import (
	"slices"
	"time"
)

// A queued connection waits at a server that is busy, or has no leader yet. Another one would only
// wait behind it, and lengthen the queue for everybody. This is rule 3 of the search.

// queuePatience is for how many attempt timeouts a queued connection is waited for at first.
const queuePatience = 4

// awaitTurn applies rule 3 to a connection that is now queued. Another connection to a member would
// fare no better. One to a load balancer might, so there the wait begins short, and doubles.
func (r *Router) awaitTurn(now time.Duration, c *conn) {
	p, most := c.to, r.queueTime(now, c.to)
	r.search.patientUntil = c.dialedAt + r.jittered(most)
	if !r.isMember(p) {
		p.restUntil = max(p.restUntil, c.dialedAt+min(r.redialAfter(p)+r.waited(now), most))
	}
}

// isMember reports whether an endpoint is one member, as far as the router can tell.
func (r *Router) isMember(p *endpoint) bool { return r.rank(p) >= 0 || !r.grouped && r.severalListed() }

func (r *Router) queuedAt(p *endpoint) []*conn {
	return r.connsThat(func(c *conn) bool { return c.to == p && c.phase == queued })
}

// queueTime is how long to wait for a queued connection. It grows with the time that the search has
// already spent in a queue, so a longer overload causes fewer dials, not more.
func (r *Router) queueTime(now time.Duration, p *endpoint) time.Duration {
	wait := min(max(2*r.waited(now), queuePatience*r.cfg.AttemptTimeout), attemptLife*r.cfg.AttemptTimeout)
	return min(wait, max(r.redialAfter(p), r.host.LeaseLeft(now)/2))
}

// waited returns how long this search has had its oldest queued connection.
func (r *Router) waited(now time.Duration) time.Duration {
	if first := r.firstQueued(); first != nil {
		return now - max(first.queuedAt, r.search.began)
	}
	return 0
}

// firstQueued returns the oldest queued connection, or nil.
func (r *Router) firstQueued() *conn {
	if i := slices.IndexFunc(r.conns, func(c *conn) bool { return c.phase == queued }); i >= 0 {
		return r.conns[i]
	}
	return nil
}

// isFirstInQueue reports whether c is the oldest queued connection to its endpoint.
func (r *Router) isFirstInQueue(c *conn) bool { return c.phase == queued && r.queuedAt(c.to)[0] == c }
