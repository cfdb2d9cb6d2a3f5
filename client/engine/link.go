package engine

import (
	"bytes"
	"errors"
	"fmt"
	"time"

	dlmv1 "dlm/api/dlm/v1"
)

// defaultWindow counts for a server that does not announce one.
const defaultWindow = 64

// maxWindow is as large as the protocol lets a window be.
const maxWindow = 1 << 16

const (
	// doubtAfter is the least silence after which the engine looks for another route. A frozen
	// leader's successor is elected in about twice that time.
	doubtAfter = 250 * time.Millisecond
	// lazyAnswer is how long a healthy server may stay silent: it holds keep-alives back for 100 ms
	// to batch them, and then has to write them.
	lazyAnswer = 300 * time.Millisecond
	// maxMute bounds how often the patience with links that answer nothing doubles.
	maxMute = 2
	// detourTime is how long a link through a follower is used before the leader is dialed directly.
	// Most short-lived clients are done by then.
	detourTime = time.Second
	// reconnectJitter spreads the first dials of clients whose links end together.
	reconnectJitter = 5 * time.Millisecond
)

// ErrDetour means that the engine closed a connection to a server that only forwarded requests,
// because it can reach the leader directly.
var ErrDetour = errors.New("switched to a direct connection to the leader")

// link is the one connection that requests go over. Nothing is sent before the hello, because
// session IDs mean something else in another cluster, such as a restored one.
type link struct {
	to     *endpoint // nil: there is no link
	conn   uint64
	since  time.Duration
	member uint64 // the leader at the other end
	next   string // the address of its successor, if it has announced one
	// silent: something was sent at silentSince, and nothing has come since.
	silent      bool
	silentSince time.Duration
	doubt       timer
	doubted     bool // it has been silent for so long that the engine searches for another
	detour      timer
	answered    bool // a request, on this connection
	single      bool // the server does not know Acquire.several
}

// pulse is what the engine has measured of the cluster's response time.
type pulse struct {
	usual   time.Duration // a moving average that one late answer hardly changes
	slowest time.Duration // a maximum that decays
	mute    int           // consecutive links that were left without any answer
}

func (l *link) expire(e *Engine, now time.Duration, t *timer) {
	if t == &l.detour {
		e.visit(e.members[0])
	} else if l.silent && !l.doubted {
		e.doubt(now)
	}
}

// Linked reports whether the engine has a connection to the leader.
func (e *Engine) Linked() bool { return e.link.to != nil }

// needed reports whether there is anything to talk about.
func (e *Engine) needed() bool {
	return e.calls.size > 0 || len(e.sessions) > 0
}

// connect makes the attempt the link. All live sessions attach before anything else is said.
func (e *Engine) connect(now time.Duration, a *attempt) {
	e.drop(a)
	e.stopSearch()
	e.timers.disarm(&e.search.unity)
	h := a.hello
	e.link = link{to: a.to, conn: a.conn, since: now, member: h.GetMemberId()}
	e.timers.disarm(&e.relink.timer)
	e.relink.due = e.linkOutdated()
	e.congestion.connected(now)
	e.window = defaultWindow
	if h.GetWindow() > 0 {
		e.window = int(min(h.GetWindow(), maxWindow))
	}
	e.search.recheckPause = recheckShare * e.cfg.BackoffMax // a fleet that has just moved is load enough
	if !bytes.Equal(e.cluster, h.GetClusterId()) {
		e.changeCluster(h)
		e.pulse.usual, e.pulse.slowest = min(a.greeted-a.since, doubtAfter), a.greeted-a.since
		e.search.recheckPause = 0
	}
	a.to.shown = append([]byte{}, e.cluster...)
	e.changeDrift(h.GetDriftPpm())
	e.event(Event{Kind: EventConnected, Server: a.to.server, Endpoint: a.to.address})
	e.regroup(now, h)
	e.recheckLater(now)
	for _, id := range sortedKeys(e.sessions) {
		if s := e.sessions[id]; s.err == nil {
			s.reattach()
			s.pump()
		}
	}
}

// regroup takes what a hello on the link says about the members.
func (e *Engine) regroup(now time.Duration, h *dlmv1.Hello) {
	l := &e.link
	if e.grouped = len(h.GetMembers()) > 0; !e.cfg.ListedOnly {
		e.learn(h.GetMembers())
	}
	e.timers.disarm(&l.detour)
	if len(e.members) > 0 && e.rank(l.to) != 0 {
		e.timers.arm(&l.detour, l, now+e.jittered(detourTime))
	}
	if h.GetNext() != "" { // the successor holds the connection until it leads
		l.next = h.GetNext()
		e.visit(l.next)
	}
}

// disconnect ends the link, and begins the search for the next.
func (e *Engine) disconnect(now time.Duration, closeIt bool, why error) {
	l := &e.link
	if closeIt {
		e.closes = append(e.closes, l.conn)
	}
	e.event(Event{Kind: EventDisconnected, Server: l.to.server, Endpoint: l.to.address, Err: why})
	if !l.answered && l.silent && now-l.silentSince >= lazyAnswer {
		e.pulse.mute++
	}
	gap := uniform(e.rng, 0, reconnectJitter)
	for _, a := range e.search.attempts {
		if e.isAt(a.to, l.next) {
			gap = e.jittered(e.gap())
		}
	}
	if !errors.Is(why, ErrDetour) && !errors.Is(why, ErrCredentials) { // a server may have been replaced
		for _, p := range e.endpoints {
			p.shown = nil
		}
	}
	e.leave()
	e.backOff(now, l.to)
	e.pace(now, gap, 0)
	e.timers.disarm(&l.doubt)
	e.timers.disarm(&l.detour)
	e.timers.disarm(&e.search.recheck)
	*l = link{}
	e.requeue()
}

// leave sends a member's endpoint to the end of the search. Any other address keeps its place,
// because it may lead to another member next time.
func (e *Engine) leave() {
	if p := e.link.to; e.rank(p) >= 0 || len(e.members) == 0 {
		p.turn, e.search.turns = max(p.turn, e.link.conn), true
	}
}

// fallsSilent notes that something was sent. With a single server there is no other route to doubt it for.
func (e *Engine) fallsSilent(now time.Duration) {
	l := &e.link
	l.silent, l.silentSince = true, now
	if (e.grouped || len(e.endpoints) > 1) && !l.doubt.armed() {
		e.timers.arm(&l.doubt, l, now+doubtAfter)
	}
}

// speaks notes that a frame has come on the link.
func (e *Engine) speaks() {
	l := &e.link
	if l.silent = false; l.doubted {
		l.doubted = false
		e.timers.disarm(&l.doubt)
		e.stopSearch()
	}
}

// doubt begins a search beside a link that has been silent for twice the usual response time, or
// for a third of the remaining lease.
func (e *Engine) doubt(now time.Duration) {
	l := &e.link
	at := l.silentSince + doubtAfter
	if now >= at {
		at = l.silentSince + min(2*e.pulse.usual, e.leaseLeft(l.silentSince)/3)
	}
	if now < at {
		e.timers.arm(&l.doubt, l, at)
		return
	}
	l.doubted = true
	e.leave()
	e.pace(now, uniform(e.rng, 0, minGap/2), e.slack(now)/2)
}

// replaces returns why an attempt that the leader has answered takes the link's place, or nil.
func (e *Engine) replaces(now time.Duration, a *attempt) error {
	l, same := &e.link, a.hello.GetMemberId() == e.link.member
	switch {
	case !same && e.isAt(a.to, l.next):
		return fmt.Errorf("%w: %s transferred leadership to %s", ErrUnavailable, e.nameOf(l.to), e.nameOf(a.to))
	case !same && l.silent && now-l.silentSince >= doubtAfter:
		return fmt.Errorf("%w: %s stopped responding, and another member leads", ErrUnavailable, e.nameOf(l.to))
	case same && e.rank(a.to) == 0 && e.rank(l.to) != 0:
		return fmt.Errorf("%w: %s only forwards to %s", ErrDetour, e.nameOf(l.to), e.nameOf(a.to))
	case same && e.linkOutdated() && a.conn > e.relink.outdated:
		return ErrCredentials
	case !l.doubted:
		return nil
	}
	// The same leader answers on another route. It may just be slow, and then a switch only repeats
	// the requests. So the link gets one more round trip, and more time after each futile switch.
	wait := 2 * max(doubtAfter, e.pulse.slowest)
	if !l.answered {
		wait <<= 1 + min(e.pulse.mute, maxMute)
	}
	if e.largeOut > 0 { // the link may be busy sending
		wait = e.patience()
	}
	if at := max(l.silentSince+wait, a.greeted+(a.greeted-a.since)); now < at {
		e.timers.arm(&l.doubt, l, at)
		return nil
	}
	return fmt.Errorf("%w: %s stopped responding, and the leader answers at %s", ErrUnavailable, e.nameOf(l.to), e.nameOf(a.to))
}

// patience is how long the link may be silent even if no other route answers: one lost message is
// not a lost connection, two are. A slow server gets more time: as measured, or, while nothing is
// known and no lease can be lost, twice as long each time.
func (e *Engine) patience() time.Duration {
	patience := e.cfg.AttemptTimeout * 3 / 2
	if e.live == 0 && !e.link.answered {
		patience <<= min(e.pulse.mute, maxMute)
	}
	return max(patience, lazyAnswer, 2*e.pulse.slowest)
}

// suspect ends a link that has been silent for too long.
func (e *Engine) suspect(now time.Duration) bool {
	l := &e.link
	if l.to == nil || !l.silent || now-l.silentSince < e.patience() {
		return false
	}
	e.disconnect(now, true, fmt.Errorf("%w: %s stopped responding", ErrUnavailable, e.nameOf(l.to)))
	return true
}

// timed notes how long an answer took. An acquire tells nothing: it may have waited for its lock.
func (e *Engine) timed(now time.Duration, r *request) {
	if e.link.to == nil || !r.sent || r.kind == kindAcquire {
		return
	}
	p, took := &e.pulse, min(now-max(r.firstSent, e.link.since), lateShare*e.cfg.AttemptTimeout)
	e.link.answered, p.mute = true, 0
	p.usual += (min(took, 2*p.usual+doubtAfter) - p.usual) / 4
	p.slowest = max(took, p.slowest-p.slowest/8)
}

// elsewhere leaves a server that says it cannot help, if there is another.
func (e *Engine) elsewhere(now time.Duration, reason dlmv1.Reason) bool {
	turnedAway := reason == dlmv1.Reason_REASON_NOT_LEADER || reason == dlmv1.Reason_REASON_UNAVAILABLE
	if !turnedAway || !e.grouped && len(e.endpoints) == 1 || e.link.to == nil {
		return false
	}
	e.disconnect(now, true, fmt.Errorf("%w: %s: %v", ErrUnavailable, e.nameOf(e.link.to), reason))
	return true
}

// changeCluster: the sessions and the time of another cluster mean nothing here.
func (e *Engine) changeCluster(h *dlmv1.Hello) {
	first := e.cluster == nil
	e.cluster = bytes.Clone(h.GetClusterId())
	if first {
		return
	}
	e.loseAll(lossError(ErrCluster, fmt.Sprintf("the new cluster ID is %x", e.cluster)))
	e.mark, e.seen, e.position, e.missedAt = mark{}, 0, 0, 0
	e.clusterChanges++
	for _, id := range sortedKeys(e.reads) {
		r := e.reads[id]
		if w := r.read.GetWatchLocks(); w != nil { // its position is one of the old cluster's log
			r.read = &dlmv1.Read{Id: id, Op: &dlmv1.Read_WatchLocks{WatchLocks: &dlmv1.WatchLocks{
				Lock: w.GetLock(), Prefix: w.GetPrefix(), Holders: w.GetHolders(),
			}}}
		}
	}
}

// ClusterChanges counts how often another cluster has taken the place of the previous one, as after
// a restore. A log position from before a change means nothing after it.
func (e *Engine) ClusterChanges() int { return e.clusterChanges }

// loseAll ends all sessions, and takeovers of others.
func (e *Engine) loseAll(why error) {
	for _, id := range sortedKeys(e.sessions) {
		s := e.sessions[id]
		if s.err == nil {
			s.lose(e.now, why, false)
			continue
		}
		for _, r := range s.open.all() { // its Close has nobody to go to
			e.complete(r.call, Completion{Session: id, Err: why})
		}
		s.forget()
	}
	for _, k := range sortedKeys(e.keyed) {
		if r := e.keyed[k]; r.kind == kindAttach && r.s == nil {
			e.dropRequest(r)
			e.complete(r.call, Completion{Session: r.session, Err: why})
		}
	}
}

func (e *Engine) changeDrift(ppm uint64) {
	if ppm == e.driftPPM {
		return
	}
	e.driftPPM = ppm
	for _, id := range sortedKeys(e.sessions) {
		if s := e.sessions[id]; s.err == nil {
			s.armLapse()
			for _, token := range sortedKeys(s.holds) {
				s.holds[token].arm(e)
			}
		}
	}
}
