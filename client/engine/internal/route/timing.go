package route

import (
	"slices"
	"time"
)

// This file decides when the search for a new link dials. A slow leader must not cause new connections,
// and a broken route must not cost a lease, but a client cannot tell the two apart. So it waits as long
// as it can:
//
//	search begins          leader   followers        latestDial            Host.Deadline
//	 |-----------------------|---------|-----------------|---- one attempt at ----|
//	 |------------------------ spare time ---------------|     each endpoint
//
// Rule 1 always applies. The others can delay a dial only until latestDial.
//
//  1. Dials are a round trip apart, and each endpoint rests after an attempt.
//  2. An idle client waits for a part of its spare time, which spreads a fleet over time.
//  3. With a standby connection, a successor would announce itself. Only the route to the leader can
//     be at fault, which is rare. So the dials that the leader would have to serve come later.
//  4. A queued connection is given time before another one joins the same queue.
//
// A client is idle if it only renews its sessions, and so has no call or release that somebody waits
// for. A connection is queued from when it is established until its server's first hello.

const (
	// minGap keeps clients from dialing every member during a quick election.
	minGap = 100 * time.Millisecond
	// reconnectJitter spreads the first dials of clients whose links end together.
	reconnectJitter = 5 * time.Millisecond
	// renewalReserve plus renewalTrips round trips is enough time for a renewal through a follower.
	renewalReserve = 500 * time.Millisecond
	renewalTrips   = 1
	// connectTrips is enough round trips for TCP and TLS to a follower and from there to the leader, and
	// for a hello.
	connectTrips = 4
	// queuePatience is the initial wait for a queued connection, in attempt timeouts.
	queuePatience = 4
)

// demand is what the host needs at the moment.
type demand struct {
	idle     bool
	deadline time.Duration // Host.Deadline
}

func (r *Router) demand() demand {
	return demand{idle: !r.host.Calling() && r.host.MayWait(), deadline: r.host.Deadline()}
}

// dialAt returns when the search may dial an endpoint.
func (r *Router) dialAt(p *endpoint, d demand) time.Duration {
	if !r.isListed(p) && r.identity.cluster == nil {
		return Never // a learned address counts only once a listed one has named the cluster
	}
	earliest := max(p.restUntil, r.afterLastDial(d))
	if r.isQueuedAt(p) && r.isMember(p) {
		earliest = max(earliest, r.afterQueueTime(d)) // a further connection there would be too late as well
	}
	preferred := max(r.afterSilence(p, d), r.afterQueuedRoute(p, d))
	return max(earliest, min(preferred, r.latestDial(d)))
}

// latestDial is the last time at which the search can still try every endpoint, and renew in time
// through the last one.
func (r *Router) latestDial(d demand) time.Duration {
	others := time.Duration(len(r.endpoints) - 1)
	return r.latestRenewal(d) - connectTrips*r.roundTrip() - others*r.gap()
}

// latestRenewal is the last time at which a renewal on a new link is answered in time.
func (r *Router) latestRenewal(d demand) time.Duration {
	return d.deadline - renewalReserve - renewalTrips*r.roundTrip()
}

// afterLastDial applies rules 1 and 2. An attempt that has failed or is late delays no other.
func (r *Router) afterLastDial(d demand) time.Duration {
	s := &r.search
	since, gap, least := s.began, r.between(r.gap(), r.gap()*5/4), 17
	switch last := r.lastAttempt(); {
	case last != nil:
		since = max(since, last.dialedAt)
	case s.dialed || s.former == nil:
		return 0
	case r.state != Searching:
		gap = r.between(0, minGap/2)
	case r.has(r.isAtSuccessor): // the announced successor is about to greet
	default:
		gap, least = r.between(0, reconnectJitter), 0
	}
	if d.idle {
		gap = max(gap, r.partOfSpare(since, d, least, 33, 2*r.cfg.BackoffMax))
	}
	return since + gap
}

// afterSilence applies rule 3.
func (r *Router) afterSilence(p *endpoint, d demand) time.Duration {
	s, isFormer := &r.search, r.same(p, r.search.former)
	linkStands := r.state != Searching
	switch {
	case d.idle && linkStands && !r.link.answered:
		return Never // the route has just carried a hello, so the leader is busy greeting other clients
	case s.former == nil || !r.hasStandby():
		return 0
	case !isFormer && r.onlyProbes(p): // it may have become the leader
		if d.idle && linkStands {
			return r.callsWaitUntil(d)
		}
		return 0
	case d.idle && isFormer:
		return s.began + r.partOfSpare(s.began, d, 75, 90, 3*r.cfg.BackoffMax)
	case d.idle:
		return s.began + r.partOfSpare(s.began, d, 80, 100, 4*r.cfg.BackoffMax)
	case p == s.former && p.turn == 0 && !linkStands:
		return 0 // the link was reset; if the leader has died, a dial costs nothing
	}
	return r.callsWaitUntil(d)
}

// callsWaitUntil returns until when a client with calls trusts the route to the leader: for half an
// attempt timeout, or for four times the slowest recent answer. The wait is at most a third of the time
// to the deadline, unless the link is still open and answers have been slow.
func (r *Router) callsWaitUntil(d demand) time.Duration {
	since, slow := r.search.began, 4*r.latency.slowest
	if r.state == Searching {
		slow = min(slow, queuePatience*r.cfg.AttemptTimeout) // the link has ended, and a watch has no deadline
		return since + min(max(r.cfg.AttemptTimeout/2, slow), (d.deadline-since)/3)
	}
	since = r.link.silentSince // the link still stands, so a slow leader gets all of its time
	return since + max(min(r.cfg.AttemptTimeout/2, (d.deadline-since)/3), slow)
}

// afterQueuedRoute applies rule 4 to another route to the leader. A connection may also be queued at
// a frozen follower, or at a proxy that cannot pass it on. So a call does not wait long before it
// asks the first follower to forward, unless there are signs of load.
func (r *Router) afterQueuedRoute(p *endpoint, d demand) time.Duration {
	loadsLeader := r.same(p, r.search.former) || !r.onlyProbes(p)
	if !loadsLeader || !r.hasStandby() || r.firstQueued() == nil {
		return 0
	}
	patient := r.afterQueueTime(d)
	if d.idle || r.search.forwarded || r.Crowded() {
		return patient
	}
	wait := max(r.cfg.AttemptTimeout/2, 4*r.slowestFollower())
	return min(r.search.joinedQueue+r.between(wait, wait*5/4), patient)
}

// slowestFollower returns the longest that a follower has taken to answer during this search.
func (r *Router) slowestFollower() (took time.Duration) {
	for _, c := range r.conns {
		if c.phase == standby && c.queuedAt >= r.search.began {
			took = max(took, c.helloAt-c.queuedAt)
		}
	}
	return took
}

// afterQueueTime returns until when to wait for the queued connections.
func (r *Router) afterQueueTime(d demand) time.Duration {
	since := max(r.search.joinedQueue, r.search.began)
	wait := r.queueTime(since, r.cfg.AttemptTimeout, d.deadline)
	return since + r.between(wait, wait*5/4)
}

// queueTime returns how long to wait for a queued connection. That grows with the time that the search
// has already spent in a queue, so a longer overload causes fewer dials, not more. A near deadline
// shortens it, but not below the argument least.
func (r *Router) queueTime(at, least, deadline time.Duration) time.Duration {
	timeout := r.cfg.AttemptTimeout
	wait := min(max(2*r.waited(at), queuePatience*timeout), attemptLife*timeout)
	return min(wait, max(least, (deadline-at)/2))
}

// waited returns how long, at the given time, this search had waited for its oldest queued connection.
func (r *Router) waited(at time.Duration) time.Duration {
	if first := r.firstQueued(); first != nil {
		return max(at-max(first.queuedAt, r.search.began), 0)
	}
	return 0
}

// restAfterDial returns how long the search waits after a dial before it dials the same endpoint again.
func (r *Router) restAfterDial(p *endpoint) time.Duration {
	switch {
	case r.identity.cluster == nil:
		return r.cfg.AttemptTimeout / 2
	case r.grouped && r.rank(p) < 0: // a load balancer may pass the next one to a better member
		return min(r.cfg.AttemptTimeout, max(minSilence, 2*r.latency.usual))
	}
	return r.cfg.AttemptTimeout
}

// restWhileQueued is rule 4 for a load balancer. Another connection might fare better there, so the
// wait begins short, doubles, and halves again toward the deadline.
func (r *Router) restWhileQueued(now time.Duration, p *endpoint) time.Duration {
	least, deadline := r.restAfterDial(p), r.host.Deadline()
	if now >= deadline { // the work has stopped, and only the lease can still be saved
		deadline = r.host.LeaseDownTo(0)
	}
	return min(least+r.waited(now), r.queueTime(now, least, deadline))
}

// restAfterFailure returns how long an endpoint rests after a failed attempt. The rest is longer if
// there is a standby connection: the member is probably down, and the others can do without it.
func (r *Router) restAfterFailure(p *endpoint) time.Duration {
	if r.hasStandby() {
		return r.backOff(p) + r.cfg.BackoffMax
	}
	return r.backOff(p)
}

func (r *Router) backOff(p *endpoint) time.Duration {
	return p.backoff.Next(r.rng, r.cfg.BackoffMin, r.cfg.BackoffMax)
}

// partOfSpare returns a random duration from least to most percent of the time between since and
// latestDial. A long time is scaled down, so that the result is at most limit.
func (r *Router) partOfSpare(since time.Duration, d demand, least, most int, limit time.Duration) time.Duration {
	percent := min(max(r.latestDial(d)-since, 0)/100, limit/time.Duration(most))
	return r.between(percent*time.Duration(least), percent*time.Duration(most))
}

// between returns a point in a range, at the position that this search has drawn at random.
func (r *Router) between(least, most time.Duration) time.Duration {
	return least + (most-least)/drawSteps*time.Duration(r.search.draw)
}

// gap returns the least time between two dials (rule 1).
func (r *Router) gap() time.Duration { return max(minGap, r.roundTrip()) }

// roundTrip estimates the network's share of the response time. The rest is load, which must not
// make a client dial sooner.
func (r *Router) roundTrip() time.Duration { return min(r.latency.usual, minSilence) }

// lastAttempt returns the newest connection that may still be answered in time, or nil.
func (r *Router) lastAttempt() *conn {
	for _, c := range slices.Backward(r.conns) {
		if c.pending() && !c.late {
			return c
		}
	}
	return nil
}

// firstQueued returns the oldest queued connection, or nil.
func (r *Router) firstQueued() *conn {
	if i := slices.IndexFunc(r.conns, func(c *conn) bool { return c.phase == queued }); i >= 0 {
		return r.conns[i]
	}
	return nil
}

func (r *Router) queuedAt(p *endpoint) []*conn {
	return r.connsThat(func(c *conn) bool { return c.to == p && c.phase == queued })
}

func (r *Router) isQueuedAt(p *endpoint) bool { return len(r.queuedAt(p)) > 0 }

func (r *Router) isAtSuccessor(c *conn) bool { return r.isAt(c.to, r.link.hello.GetNext()) }

// isMember reports whether an endpoint is one member, as far as the router can tell.
func (r *Router) isMember(p *endpoint) bool { return r.rank(p) >= 0 || !r.grouped && r.severalListed() }
