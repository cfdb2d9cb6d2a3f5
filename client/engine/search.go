package engine

import (
	"bytes"
	"cmp"
	"fmt"
	"slices"
	"time"

	dlmv1 "dlm/api/dlm/v1"
)

// How the engine finds a route to the leader, and checks that its servers are one cluster.
//
// Search. While there is no link, or the link is in doubt, the engine dials the endpoints in turn,
// one at a time. Earlier attempts stay open, because a follower holds a connection until there is a
// leader, and because a slow route is better than none. Three timers pace the search:
//
//	gap       after each dial, about one round trip; ends when all attempts have failed
//	leisure   a share of the remaining lease; a call overrides it
//	rest      for each endpoint, exponential backoff
//
// Probes. Two clusters would each grant the same lock, so every listed endpoint has to show the same
// cluster ID. Before it trusts a new ID, the engine asks them all and waits briefly. It asks again
// now and then those that have not answered since the last link failed. A follower answers a probe
// itself; the leader's answer is an ordinary hello, so that connection can become the link.

const (
	// minGap keeps clients from dialing every member during a quick election.
	minGap = 100 * time.Millisecond
	// leaseReserve is kept of a lease, with some round trips, for an election and a new connection.
	leaseReserve = 2 * time.Second
	// An attempt stays open for lateShare attempt timeouts, and maxAttempts do at each endpoint.
	lateShare   = 16
	maxAttempts = 5
	// unityShare divides the attempt timeout, for the time that probes are waited for.
	unityShare = 10
	// recheckShare multiplies Config.BackoffMax, for the longest pause between probes.
	recheckShare = 15
)

// search is the state of looking for a link.
type search struct {
	attempts     []*attempt
	gap, leisure timer
	unity        timer // while probes are waited for
	recheck      timer
	recheckPause time.Duration
	turns        bool // some endpoint has had a turn
}

// attempt is a connection that is not the link.
type attempt struct {
	conn      uint64
	to        *endpoint
	survey    bool // it was due, and is not part of the search
	probe     bool // as in Dial
	connected bool
	late      bool
	dialed    time.Duration
	since     time.Duration // when it connected
	hello     *dlmv1.Hello  // of the leader
	greeted   time.Duration // when that came
	timer     timer
}

// wake is the owner of a timer that only has to cause a Flush.
type wake struct{}

func (wake) expire(*Engine, time.Duration, *timer) {}

func (e *Engine) wantsDial() bool {
	return e.needed() && (e.relink.due || slices.ContainsFunc(e.endpoints, func(p *endpoint) bool { return p.due }) || e.nextInSearch() != nil)
}

// dial returns the connections to make now.
func (e *Engine) dial(now time.Duration) (dials []Dial) {
	e.choose(now)
	if !e.needed() {
		return nil
	}
	for _, p := range e.endpoints {
		if p.due {
			dials = append(dials, e.attempt(now, p))
		}
	}
	if d, ok := e.dialRelink(now); ok {
		dials = append(dials, d)
	}
	if p := e.nextInSearch(); p != nil {
		dials = append(dials, e.attempt(now, p))
	}
	return dials
}

// nextInSearch returns the endpoint that the search dials now, or nil.
func (e *Engine) nextInSearch() (next *endpoint) {
	s := &e.search
	if e.link.to != nil && !e.link.doubted || s.gap.armed() || s.leisure.armed() && e.calls.size == 0 || e.greeted() != nil || e.awaitsProbes() {
		return nil
	}
	for _, p := range e.endpoints {
		if !p.rest.armed() && (e.listed(p) || e.cluster != nil) &&
			(next == nil || cmp.Or(cmp.Compare(p.turn, next.turn), e.prospect(p)-e.prospect(next)) < 0) {
			next = p
		}
	}
	return next
}

// prospect orders the endpoints that have not had their turn; lower is better.
func (e *Engine) prospect(p *endpoint) int {
	order := e.rank(p)
	if order < 0 {
		order = maxLearned
	}
	switch {
	case p == e.link.to && order == maxLearned:
		return order + 1
	case p.failed:
		return order + 4*maxLearned
	case !p.met && !e.listed(p):
		return order + 2*maxLearned
	}
	return order
}

// attempt starts an attempt.
func (e *Engine) attempt(now time.Duration, p *endpoint) Dial {
	s, open := &e.search, e.attemptsAt(p)
	a := e.newAttempt(now, p)
	a.survey, a.probe, p.due = p.due, p.due && (e.link.to != nil || e.severalListed()), false
	if e.link.to != nil && a.survey {
		e.recheckLater(now)
		return e.dialOf(now, a)
	}
	p.turn, s.turns = a.conn, true
	e.timers.arm(&p.rest, wake{}, now+e.jittered(e.redialAfter(now, p, len(open))))
	e.pace(now, e.jittered(e.gap()), e.slack(now)/2)
	return e.dialOf(now, a)
}

func (e *Engine) newAttempt(now time.Duration, p *endpoint) *attempt {
	if open := e.attemptsAt(p); len(open) >= maxAttempts {
		e.cancel(open[1]) // the oldest goes on, in case the route is just very slow
	}
	e.lastConn++
	a := &attempt{conn: e.lastConn, to: p, dialed: now}
	e.search.attempts = append(e.search.attempts, a)
	e.timers.arm(&a.timer, a, now+e.cfg.AttemptTimeout)
	return a
}

func (e *Engine) dialOf(now time.Duration, a *attempt) Dial {
	p := a.to
	return Dial{
		Conn: a.conn, Server: p.server, Address: e.names[p.server], Endpoint: p.address,
		Lookup: p.address == "" || now-p.resolved >= lookupFresh, Probe: a.probe,
	}
}

func (e *Engine) gap() time.Duration { return min(max(minGap, e.pulse.usual), doubtAfter) }

// redialAfter is how long an endpoint with so many earlier open attempts is left to answer this one.
// Another connection to a member would fare no better, but a load balancer may pass it elsewhere.
func (e *Engine) redialAfter(now time.Duration, p *endpoint, open int) time.Duration {
	wait := e.cfg.AttemptTimeout
	switch {
	case e.cluster == nil && open == 0:
		return wait / 2
	case e.grouped && e.rank(p) < 0:
		return min(wait, max(doubtAfter, 2*e.pulse.usual)<<open, max(doubtAfter, e.leaseLeft(now)/4))
	}
	return wait
}

// pace delays the next dial by gap. Without a call it also waits for least or more of the slack.
func (e *Engine) pace(now, gap, least time.Duration) {
	e.timers.arm(&e.search.gap, wake{}, now+gap)
	e.timers.arm(&e.search.leisure, wake{}, now+uniform(e.rng, least, e.slack(now)))
}

// hurry lets the search go on at once if no attempt is worth waiting for.
func (e *Engine) hurry() {
	if s := &e.search; !slices.ContainsFunc(s.attempts, func(a *attempt) bool { return !a.late }) {
		e.timers.disarm(&s.gap)
		e.timers.disarm(&s.leisure)
	}
}

// slack is how long a client that only renews can put off a dial. It spreads a fleet's connections
// over time, and spares them when the leader only pauses.
func (e *Engine) slack(now time.Duration) time.Duration {
	if e.live == 0 || e.GivesBack() { // others may be waiting for a release
		return 0
	}
	return min(max(e.leaseLeft(now)-leaseReserve-8*e.pulse.usual, 0)/2, 2*e.cfg.BackoffMax)
}

// leaseLeft is the time until the first session expires.
func (e *Engine) leaseLeft(now time.Duration) time.Duration {
	left := time.Duration(farAway)
	for _, id := range sortedKeys(e.sessions) {
		if s := e.sessions[id]; s.err == nil {
			left = min(left, s.leaseEnd()-now)
		}
	}
	return left
}

func (e *Engine) jittered(d time.Duration) time.Duration { return uniform(e.rng, d, d+d/4) }

// backOff keeps the search away from an endpoint for a while, counted from since.
func (e *Engine) backOff(since time.Duration, p *endpoint) {
	e.timers.arm(&p.rest, wake{}, since+p.backoff.next(e.rng, e.cfg.BackoffMin, e.cfg.BackoffMax))
}

// stopSearch closes the attempts of the search. Probes go on.
func (e *Engine) stopSearch() {
	for _, a := range slices.Clone(e.search.attempts) {
		if !a.probe || a.hello != nil {
			e.cancel(a)
		}
	}
	e.timers.disarm(&e.search.gap)
	e.timers.disarm(&e.search.leisure)
}

// found forgets the turns and the backoff, once the link has proved that it works.
func (e *Engine) found() {
	if e.search.turns && e.link.to != nil { // another answer of the same frame may have ended the link
		e.search.turns = false
		for _, p := range e.endpoints {
			p.turn = 0
			p.backoff.reset()
		}
	}
}

func (e *Engine) attemptOf(conn uint64) *attempt {
	if i := slices.IndexFunc(e.search.attempts, func(a *attempt) bool { return a.conn == conn }); i >= 0 {
		return e.search.attempts[i]
	}
	return nil
}

func (e *Engine) attemptsAt(p *endpoint) []*attempt {
	return slices.DeleteFunc(slices.Clone(e.search.attempts), func(a *attempt) bool { return a.to != p })
}

// expire marks an attempt as late, and in the end closes it.
func (a *attempt) expire(e *Engine, now time.Duration, _ *timer) {
	if a.late {
		e.cancel(a)
		return
	}
	a.late, a.to.failed = true, true
	e.timers.arm(&a.timer, a, now+(lateShare-1)*e.cfg.AttemptTimeout)
	e.event(Event{Kind: EventSilent, Server: a.to.server, Endpoint: a.to.address})
}

// drop forgets an attempt. Its endpoint rests only for as long as it has others.
func (e *Engine) drop(a *attempt) {
	e.timers.disarm(&a.timer)
	e.search.attempts = slices.DeleteFunc(e.search.attempts, func(o *attempt) bool { return o == a })
	if len(e.attemptsAt(a.to)) == 0 {
		e.timers.disarm(&a.to.rest)
	}
}

// cancel drops an attempt and closes its connection.
func (e *Engine) cancel(a *attempt) {
	e.drop(a)
	e.closes = append(e.closes, a.conn)
}

// Connected reports that the connection of a Dial is established.
func (e *Engine) Connected(now time.Duration, conn uint64) {
	now = e.advance(now)
	if a := e.attemptOf(conn); a != nil && !a.connected {
		a.connected, a.since = true, now
		if !a.late && a.hello == nil {
			e.timers.arm(&a.timer, a, now+e.cfg.AttemptTimeout)
		}
	}
}

// Disconnected reports that a connection, or the attempt at one, has failed or ended.
func (e *Engine) Disconnected(now time.Duration, conn uint64) {
	now = e.advance(now)
	if e.link.to != nil && conn == e.link.conn {
		e.disconnect(now, false, nil)
	} else if a := e.attemptOf(conn); a != nil {
		e.drop(a)
		if a.to.failed = true; a.to != e.link.to {
			a.to.shown = nil
		}
		e.backOff(a.dialed, a.to) // the time for which a follower held the connection counts
		e.hurry()
	}
}

// hello takes the first frame of an attempt.
func (e *Engine) hello(now time.Duration, a *attempt, h *dlmv1.Hello) {
	p, known := a.to, e.cluster != nil && bytes.Equal(e.cluster, h.GetClusterId())
	if a.hello != nil {
		return
	}
	if !known && !e.listed(p) {
		e.endpoints = slices.DeleteFunc(e.endpoints, func(o *endpoint) bool { return o == p })
		e.cancel(a)
		e.hurry()
		return
	}
	witness := e.link.to
	if i := slices.IndexFunc(e.endpoints, func(o *endpoint) bool { return o.shown != nil }); witness == nil && i >= 0 {
		witness = e.endpoints[i]
	}
	if witness != nil && !bytes.Equal(witness.shown, h.GetClusterId()) {
		e.part(now, fmt.Errorf("%w: %s belongs to cluster %x and %s to cluster %x: only servers of one cluster may be listed together",
			ErrCluster, e.nameOf(witness), witness.shown, e.nameOf(p), h.GetClusterId()))
		return
	}
	p.shown, p.met, p.failed = append([]byte{}, h.GetClusterId()...), true, false
	if !known && witness == nil {
		e.timers.arm(&e.search.unity, wake{}, now+e.cfg.AttemptTimeout/unityShare)
		for _, o := range e.endpoints {
			o.due = e.unchecked(o) && !o.failed && len(e.attemptsAt(o)) == 0
		}
	}
	if h.GetFollower() {
		e.cancel(a)
		e.hurry()
		return
	}
	if a.hello, a.greeted = h, now; !a.connected {
		a.since = now
	}
	e.timers.disarm(&a.timer)
	e.choose(now)
}

func (e *Engine) unchecked(p *endpoint) bool { return e.listed(p) && p.shown == nil }

// awaitsProbes reports whether a new cluster ID is not trusted yet.
func (e *Engine) awaitsProbes() bool {
	return e.search.unity.armed() && slices.ContainsFunc(e.endpoints, func(p *endpoint) bool { return e.unchecked(p) && !p.failed })
}

// recheckLater schedules the next round of probes, after twice the last pause.
func (e *Engine) recheckLater(now time.Duration) {
	if s := &e.search; !s.recheck.armed() && slices.ContainsFunc(e.endpoints, e.unchecked) {
		s.recheckPause = min(max(2*s.recheckPause, e.cfg.BackoffMax), recheckShare*e.cfg.BackoffMax)
		e.timers.arm(&s.recheck, s, now+uniform(e.rng, s.recheckPause/2, s.recheckPause))
	}
}

// expire starts a round of probes.
func (*search) expire(e *Engine, _ time.Duration, _ *timer) {
	for _, p := range e.endpoints {
		p.due = p.due || e.unchecked(p)
	}
}

// greeted returns an attempt that the leader has answered, a direct one if possible, or nil.
func (e *Engine) greeted() (best *attempt) {
	for _, a := range e.search.attempts {
		if a.hello != nil && (best == nil || e.isDirect(a.to, a.hello)) {
			best = a
		}
	}
	return best
}

// isDirect reports whether the endpoint is the advertised address of the member that sent a hello.
func (e *Engine) isDirect(p *endpoint, h *dlmv1.Hello) bool {
	return len(h.GetMembers()) > 0 && e.isAt(p, h.GetMembers()[0])
}

// choose makes a link of an attempt that the leader has answered, as soon as it may.
func (e *Engine) choose(now time.Duration) {
	a := e.greeted()
	if a == nil || e.awaitsProbes() {
		return
	}
	if e.link.to != nil {
		why := e.replaces(now, a)
		if why == nil {
			if !e.link.doubted {
				e.cancel(a)
			}
			return
		}
		e.disconnect(now, true, why)
	}
	e.connect(now, a)
}

// part gives up all servers, with every session and call, because they are not one cluster.
func (e *Engine) part(now time.Duration, why error) {
	e.loseAll(lossError(why, ""))
	for _, c := range slices.Clone(e.calls.at) {
		if c != nil && e.calls.get(c.id) == c {
			e.dropRequest(c.req)
			e.complete(c, Completion{Session: c.session, Err: why})
		}
	}
	e.cluster, e.mark = nil, mark{} // the next ID is checked like the first
	if e.link.to != nil {
		e.disconnect(now, true, why)
	}
	for _, a := range slices.Clone(e.search.attempts) {
		e.cancel(a)
	}
	for _, p := range e.endpoints {
		p.shown, p.due, p.failed = nil, false, false
		e.backOff(now, p)
	}
}
