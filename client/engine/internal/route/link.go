package route

import (
	"bytes"
	"errors"
	"fmt"
	"slices"
	"time"

	dlmv1 "dlm/api/dlm/v1"
)

const (
	// minSilence is the least silence that makes a link suspect. A frozen leader's successor is
	// elected in about twice that time.
	minSilence = 250 * time.Millisecond
	// lazyAnswer is how long a healthy server may stay silent: it holds keep-alives back for 100 ms
	// to batch them, and then has to write them.
	lazyAnswer = 300 * time.Millisecond
	// maxFutile bounds how often switchAt doubles its wait after switches to a new link that brought no
	// answer.
	maxFutile = 2
)

// link is the connection that carries requests. Nothing is sent before the hello, because session
// IDs mean something else in another cluster, such as a restored one.
type link struct {
	*conn
	since       time.Duration
	silentSince time.Duration // the first send since the last received frame, or Never; watchLink may backdate it
	heardAt     time.Duration // the last received frame
	answered    bool          // it has carried more than hellos
	denied      bool          // a session could not use its credentials
}

// latency is what the router has measured of the cluster's response time.
type latency struct {
	usual   time.Duration // a moving average that one late answer hardly changes
	slowest time.Duration // a maximum that decays
	futile  int           // consecutive links that were left without any answer
}

// Sent reports that frames were sent on the link.
func (r *Router) Sent(now time.Duration) {
	if r.link.silentSince == Never {
		r.link.silentSince = now
		r.wake = min(r.wake, now+minSilence)
	}
}

// Timed reports the answer to a request that was first sent at the given time.
func (r *Router) Timed(now, sent time.Duration) {
	if r.state == Searching {
		return // another answer of the same frame has ended the link
	}
	l, took := &r.latency, min(now-max(sent, r.link.since), attemptLife*r.cfg.AttemptTimeout)
	l.usual += (min(took, 2*l.usual+minSilence) - l.usual) / 4
	l.slowest, l.futile = max(took, l.slowest-l.slowest/8), 0
}

// Silence returns how long the link has gone without a frame since a request was sent on it.
func (r *Router) Silence(now time.Duration) time.Duration { return now - min(r.link.silentSince, now) }

// SlowAnswer returns how long an answer may take because the leader is busy, rather than because a
// message was lost. There is no limit for a link's first answer: a new leader has all its clients to
// answer.
func (r *Router) SlowAnswer() time.Duration {
	if !r.link.answered {
		return Never
	}
	return 2 * r.latency.slowest
}

// Crowded reports whether the leader on the link has said that it has many clients.
func (r *Router) Crowded() bool { return r.link.conn != nil && r.link.hello.GetCrowded() }

// TurnedAway reports that the link's server cannot serve the client. The router drops the link and
// returns true, unless it knows of no other server.
func (r *Router) TurnedAway(now time.Duration, reason dlmv1.Reason) bool {
	if r.state == Searching || !r.hasAlternatives() {
		return false
	}
	r.unlink(now, fmt.Errorf("%w: %s: %v", ErrUnavailable, r.nameOf(r.link.to), reason))
	return true
}

func (r *Router) linksAt(p *endpoint) bool { return r.state != Searching && r.link.to == p }

// heard records that a frame has arrived on the link. h is the frame's hello, or nil.
func (r *Router) heard(now time.Duration, h *dlmv1.Hello) {
	l := &r.link
	if r.state == Silent {
		l.to.cluster = r.identity.cluster
		r.host.Resumed(l.to.place())
	}
	if r.state != Linked {
		r.state, r.wake = Linked, now
		r.endSearch()
	}
	l.silentSince, l.answered = Never, l.answered || h == nil
	l.heardAt = now
	if h == nil || h.GetFollower() || h.GetTerm() < l.hello.GetTerm() {
		return
	}
	if bytes.Equal(h.GetClusterId(), r.identity.cluster) {
		l.hello, r.wake = h, now
		r.takeMembers(now)
	}
}

// watchLink makes a silent link Suspect, and then Silent.
func (r *Router) watchLink(now time.Duration) {
	if r.state == Linked && r.link.silentSince == Never && r.renewalIsOverdue(now) {
		r.link.silentSince = r.link.heardAt
	}
	since := r.link.silentSince
	if r.state == Searching || since == Never {
		return
	}
	if r.state == Linked && r.isSuspect(now) {
		r.state = Suspect
		r.beginSearch(now)
	}
	if r.state == Suspect && r.reached(now, since+r.patience()) {
		r.state = Silent
		r.distrust()
		r.host.Late(r.link.to.place())
	}
}

// renewalIsOverdue reports whether a search must begin now to save an unanswered renewal. Until then,
// any frame that arrives after the renewal was sent counts as proof that the link works, although the
// link may have broken since.
func (r *Router) renewalIsOverdue(now time.Duration) bool {
	deadline := r.host.RenewalDeadline()
	return deadline != Never && r.reached(now, r.latestDial(demand{deadline: deadline}))
}

// LastRepeat returns the last time at which a working link can answer a repeated renewal before the
// search for another begins. sent is the time of the unanswered attempt, and deadline is its session's
// part of Host.Deadline. The result is false if the leader's load may explain the wait until then.
func (r *Router) LastRepeat(now, sent, deadline time.Duration) (at time.Duration, ok bool) {
	if r.Crowded() {
		return 0, false // a copy from each of its clients would double its work
	}
	at = max(now, r.latestDial(demand{deadline: deadline})-r.slowSilence())
	return at, at-sent >= 2*r.latency.slowest
}

// isSuspect reports whether the link has been silent for twice the usual response time, or for a third
// of the time to Host.Deadline. A single server gets more time, because a new connection helps only if
// the old one is broken.
func (r *Router) isSuspect(now time.Duration) bool {
	since := r.link.silentSince
	if !r.reached(now, since+minSilence) {
		return false
	}
	d := r.demand()
	if !r.hasAlternatives() {
		return r.reached(now, min(since+r.patience(), max(since+r.slowSilence(), r.latestDial(d))))
	}
	return r.reached(now, since+min(2*r.latency.usual, (d.deadline-since)/3))
}

// slowSilence returns a length of silence that the leader's recent response times do not explain.
func (r *Router) slowSilence() time.Duration { return 2 * max(minSilence, r.latency.slowest) }

// patience returns a length of silence that one lost message does not explain.
func (r *Router) patience() time.Duration {
	return max(r.cfg.AttemptTimeout*3/2, lazyAnswer, 2*r.latency.slowest)
}

// choose makes a greeted connection (one on which a leader has sent its hello) the link, as soon as it
// may.
func (r *Router) choose(now time.Duration) {
	for c := r.bestGreeted(); c != nil && !r.awaitsProbes(now); c = r.bestGreeted() {
		if r.letsOthersGoFirst(now, c) {
			return
		}
		if r.state == Searching {
			r.adopt(now, c)
			return
		}
		why := r.outranks(now, c)
		switch {
		case why != nil:
			r.unlink(now, why)
		case r.state == Linked:
			c.to.useless = c.hello.GetMemberId() == r.link.hello.GetMemberId() // it leads to the same leader
			r.close(c)
		default:
			return // the link has a little more time
		}
	}
}

// crowdedLeasePercent is how much of its lease an idle client has left when it switches to a new leader
// with many clients. At least 67% of a lease is left when a leader fails. While it runs down to this
// percentage, the new leader can greet all clients without being delayed by renewals. The rest of the
// lease gives that leader time for its backlog of renewals.
const crowdedLeasePercent = 40

// letsOthersGoFirst reports whether a client that only renews still waits before it uses a new leader.
// That leader has just greeted a large number of clients at once. If every client waits for the same
// point of its lease, their renewals arrive in the order in which their leases would expire.
func (r *Router) letsOthersGoFirst(now time.Duration, c *conn) bool {
	if !c.stoodBy || !c.hello.GetCrowded() {
		return false
	}
	d := r.demand()
	return d.idle && !r.reached(now, min(r.host.LeaseDownTo(crowdedLeasePercent), r.latestDial(d)))
}

// bestGreeted prefers the newest leader, and then a direct route to it. It is nil if none is greeted.
func (r *Router) bestGreeted() (best *conn) {
	for _, c := range r.conns {
		switch {
		case c.phase != greeted:
		case best == nil, c.hello.GetTerm() > best.hello.GetTerm():
			best = c
		case c.hello.GetTerm() == best.hello.GetTerm() && r.isDirect(c):
			best = c
		}
	}
	return best
}

// isDirect reports whether a connection goes to the advertised address of the member that greeted it.
func (r *Router) isDirect(c *conn) bool {
	members := c.hello.GetMembers()
	return len(members) > 0 && r.isAt(c.to, members[0])
}

// outranks returns why a greeted connection takes the link's place, or nil if it does not yet.
func (r *Router) outranks(now time.Duration, c *conn) error {
	l := &r.link
	old, next := r.nameOf(l.to), r.nameOf(c.to)
	sameLeader := c.hello.GetMemberId() == l.hello.GetMemberId()
	newer := c.hello.GetTerm() > l.hello.GetTerm()
	switch {
	case sameLeader && r.rank(c.to) == 0 && r.rank(l.to) != 0:
		return fmt.Errorf("%w: %s only forwards to %s", ErrDetour, old, next)
	case sameLeader && slices.Contains(r.betterVersions(), c.version):
		return ErrCredentials
	case sameLeader && newer && r.state != Linked:
		return fmt.Errorf("%w: %s stopped responding, and has been elected again", ErrUnavailable, old)
	case !sameLeader && (newer || r.isAt(c.to, l.hello.GetNext())):
		return fmt.Errorf("%w: %s is no longer the leader, and %s is", ErrUnavailable, old, next)
	case !sameLeader && now-l.silentSince >= minSilence:
		// Do not compare the terms: those of a restored cluster start over.
		return fmt.Errorf("%w: %s stopped responding, and another member leads", ErrUnavailable, old)
	case r.state != Linked && r.reached(now, r.switchAt(c)):
		return fmt.Errorf("%w: %s stopped responding, and the leader answers at %s", ErrUnavailable, old, next)
	}
	return nil
}

// switchAt returns when to leave a silent link for another route to the same leader. That leader may
// just be slow, and then a switch only repeats the requests. So the link gets one more round trip,
// and more time after each futile switch, as far as the deadline allows.
func (r *Router) switchAt(c *conn) time.Duration {
	wait := r.slowSilence()
	if !r.link.answered {
		wait <<= 1 + min(r.latency.futile, maxFutile)
	}
	if r.host.SendsLarge() { // the link may be busy sending
		wait = r.patience()
	}
	at := max(r.link.silentSince+wait, c.helloAt+(c.helloAt-c.queuedAt))
	return min(at, max(r.link.silentSince+r.slowSilence(), r.latestRenewal(r.demand())))
}

// adopt makes a greeted connection the link.
func (r *Router) adopt(now time.Duration, c *conn) {
	r.forget(c)
	r.state, r.wake = Linked, now
	r.link = link{conn: c, since: now, silentSince: Never, heardAt: now}
	r.acceptVersion()
	r.endSearch()
	if r.trust(c) {
		took := c.helloAt - c.queuedAt
		r.latency.usual, r.latency.slowest = min(took, minSilence), took
	} else {
		r.postponeMaintenance()
	}
	r.host.Linked(now, c.to.place(), c.hello)
	r.takeMembers(now)
}

// unlink ends the link, and begins the search for the next. why is nil if it has ended by itself.
func (r *Router) unlink(now time.Duration, why error) {
	r.forgetUnusedVersions()
	l := r.link
	if why != nil {
		r.closes = append(r.closes, l.id)
	}
	if !l.answered && now-l.silentSince >= lazyAnswer {
		r.latency.futile++
	}
	if !errors.Is(why, ErrDetour) && !errors.Is(why, ErrCredentials) {
		r.distrust()
	}
	r.state, r.wake = Searching, now
	r.beginSearch(now)
	l.to.restUntil = now + r.backOff(l.to)
	r.host.Unlinked(l.to.place(), why)
}
