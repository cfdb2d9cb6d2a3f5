package route

import (
	"time"

	"dlm/client/engine/internal/jitter"
)

// Four rules keep slowness from causing connections:
//
//  1. Dials are about a round trip apart, and each endpoint backs off.
//  2. A client without a call also waits for a part of its lease, which spreads a fleet over time.
//  3. A queued connection is given time before another one joins the same queue (queued.go).
//  4. With a standby connection, a successor would announce itself. Only the route to the leader can
//     be at fault, which is rare. So dials that the leader would have to serve come much later.
//
// The lease limits all waiting:
//
//	now                                                          latestDial       lease ends
//	 |------------- spareLease -------------|                        |-- lastReserve --|
//	 |-- maxDialDelay --|                   |-------------- leaseReserve --------------|

const (
	// minGap keeps clients from dialing every member during a quick election.
	minGap = 100 * time.Millisecond
	// leaseReserve is enough for an election, and lastReserve for a renewal on a working leader.
	leaseReserve = 2 * time.Second
	lastReserve  = 500 * time.Millisecond
	// connectTrips is how many round trips a new connection needs until its first renewal is answered:
	// TCP, TLS, the hello and the renewal. It is added to lastReserve, and twice to leaseReserve.
	connectTrips = 4
)

// dialTimes is when a client may dial, depending on whether it has a call in flight.
type dialTimes struct{ withCall, withoutCall time.Duration }

// timeOf returns the time that applies now. A client without a call never dials sooner than one with.
func (r *Router) timeOf(t dialTimes) time.Duration {
	if r.calling {
		return t.withCall
	}
	return max(t.withCall, t.withoutCall)
}

// dialAt returns when the search may dial an endpoint.
func (r *Router) dialAt(p *endpoint) time.Duration {
	if !r.isListed(p) && r.identity.cluster == nil {
		return Never // a learned address counts only once a listed one has named the cluster
	}
	at := r.earliestDial(p)
	if !r.hasStandby() {
		return at
	}
	loadsLeader := r.same(p, r.search.former) || !r.onlyProbes(p)
	if loadsLeader {
		return max(at, r.earliestLeaderDial(p))
	}
	return max(at, r.earliestProbe())
}

// earliestDial applies rules 1 to 3.
func (r *Router) earliestDial(p *endpoint) time.Duration {
	s := &r.search
	at := max(p.restUntil, r.timeOf(s.next))
	if !r.calling {
		at = max(at, s.idleFrom)
	}
	if r.isMember(p) && len(r.queuedAt(p)) > 0 {
		at = max(at, s.patientUntil)
	}
	return at
}

// earliestLeaderDial applies rule 4 to a dial of the leader, or of a follower that is to forward. When
// the time has come, priority puts the leader first. If that connection is established, the leader
// is only busy, and the followers are left alone for as long as rule 3 waits for it.
func (r *Router) earliestLeaderDial(p *endpoint) (at time.Duration) {
	s := &r.search
	if r.firstQueued() != nil {
		at = s.patientUntil
	}
	// A call redials a link that was reset at once. If the leader has died, that costs nothing.
	isFirstRedial := r.state == Searching && p == s.former && p.turn == 0
	if r.calling && isFirstRedial {
		return at
	}
	return max(at, r.timeOf(s.reroute))
}

// earliestProbe is for a member to which the client has no standby connection, and which may have
// become the leader. If the link still stands and no call waits, that is not urgent.
func (r *Router) earliestProbe() time.Duration {
	if r.calling || r.state == Searching {
		return 0
	}
	return r.search.reroute.withCall
}

// rerouteAt returns when to stop trusting that the route to the leader works, by rule 4.
func (r *Router) rerouteAt(now, silentSince time.Duration) (at dialTimes) {
	// A call waits for half an attempt timeout, or for four times the slowest recent answer, but for
	// no more than a third of the lease.
	slow := 4 * r.latency.slowest
	at.withCall = silentSince + min(max(r.cfg.AttemptTimeout/2, slow), r.host.LeaseLeft(silentSince)/3)
	if r.state == Suspect { // the link still stands, so a slow leader gets more, up to latestDial
		at.withCall = max(at.withCall, min(silentSince+slow, r.latestDial(now)))
	}

	// Without a call, a client waits for 75 to 100% of its spare lease, or of 3 x BackoffMax (6 s).
	spare := min(r.spareLease(now), 3*r.cfg.BackoffMax)
	at.withoutCall = now + jitter.Uniform(r.rng, spare*3/4, spare)
	return at
}

// pace delays the next dial by gap. Without a call the delay is random, from least to maxDialDelay.
func (r *Router) pace(now, gap, least time.Duration) {
	r.search.next = dialTimes{now + gap, now + jitter.Uniform(r.rng, least, r.maxDialDelay(now))}
}

// hurry lets the search go on at once if no connection is worth waiting for.
func (r *Router) hurry() {
	if !r.has(func(c *conn) bool { return c.pending() && !c.late }) {
		r.search.next = dialTimes{}
	}
}

func (r *Router) gap() time.Duration { return max(minGap, r.roundTrip()) }

// roundTrip estimates the network's share of the response time. The rest is load, which must not
// make a client dial sooner.
func (r *Router) roundTrip() time.Duration { return min(r.latency.usual, minSilence) }

// latestDial is the last time at which a new connection still saves the leases.
func (r *Router) latestDial(now time.Duration) time.Duration {
	return now + r.host.LeaseLeft(now) - lastReserve - connectTrips*r.roundTrip()
}

// spareLease is how long the sessions can do without a link.
func (r *Router) spareLease(now time.Duration) time.Duration {
	if !r.host.MayWait() {
		return 0
	}
	return max(r.host.LeaseLeft(now)-leaseReserve-2*connectTrips*r.roundTrip(), 0)
}

// maxDialDelay is how much of the spare lease one dial may be put off for.
func (r *Router) maxDialDelay(now time.Duration) time.Duration {
	return min(r.spareLease(now)/2, 2*r.cfg.BackoffMax)
}
