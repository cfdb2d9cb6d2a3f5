package engine

import (
	"bytes"
	"fmt"
	"time"

	dlmv1 "dlm/api/dlm/v1"
)

// defaultWindow counts for a server that does not announce one.
const defaultWindow = 64

// maxWindow is as large as the protocol lets a window be.
const maxWindow = 1 << 16

// link is the one connection that requests go over. Nothing is sent before the hello: session ids mean something else in another
// cluster, such as a restored one.
type link struct {
	server *server // nil: there is no link
	conn   uint64
	since  time.Duration
	next   int // the server that is preferred for the next one
	// unity ends the time for which silent servers are waited for; waited: it is over.
	unity  timer
	waited bool
	// silent: something was sent at silentSince, and nothing has come since.
	silent      bool
	silentSince time.Duration
	doubt       timer // when the other servers are asked, if it is still silent
	doubted     bool  // they are
	detour      timer // when the leader is asked itself
	straight    *server
	successor   *server // leads in a moment, as the one at the other end has said
	member      uint64  // who answers at the other end
	answered    bool    // a request, on this connection
	single      bool    // the server does not know Acquire.several
}

func (l *link) expire(e *Engine, now time.Duration, t *timer) {
	switch t {
	case &l.doubt:
		e.doubtLink(now)
		return
	case &l.detour:
		e.straighten()
		return
	}
	l.waited = true
	e.choose(now)
}

// heard: the server has done what it was asked, so the next pause is short again.
func (l *link) heard() {
	if l.server != nil { // another answer of the same frame may have ended the link
		l.server.backoff.reset()
	}
}

// needed: is there anything to talk about?
func (e *Engine) needed() bool {
	return e.calls.size > 0 || len(e.sessions) > 0
}

// connect makes the attempt the link. All live sessions attach before anything else is said.
func (e *Engine) connect(now time.Duration, a *attempt) {
	e.drop(a, false)
	e.timers.disarm(&e.link.unity)
	h := a.server.shown
	e.link = link{server: a.server, conn: a.conn, since: now, next: a.server.number, member: h.GetMemberId()}
	e.congestion.connected(now)
	e.window = defaultWindow
	if h.GetWindow() > 0 {
		e.window = int(min(h.GetWindow(), maxWindow))
	}
	if !bytes.Equal(e.cluster, h.GetClusterId()) {
		e.changeCluster(h)
	}
	e.changeDrift(h.GetDriftPpm())
	e.event(Event{Kind: EventConnected, Server: a.server.number})
	e.askLater(now)
	e.learn(now, h)
	for _, id := range sortedKeys(e.sessions) {
		if s := e.sessions[id]; s.err == nil {
			s.reattach()
			s.pump()
		}
	}
}

// disconnect ends the link. Its server gets a pause; the next one is asked at once, and the others soon.
func (e *Engine) disconnect(now time.Duration, closeIt bool, why error) {
	l := &e.link
	if closeIt {
		e.closes = append(e.closes, l.conn)
	}
	e.event(Event{Kind: EventDisconnected, Server: l.server.number, Err: why})
	lost := l.server
	e.timers.disarm(&l.doubt)
	e.timers.disarm(&l.detour)
	*l = link{next: (lost.number + 1) % len(e.servers), successor: l.successor}
	for _, s := range e.servers {
		s.shown = nil
		if at, resting := e.timers.when(&s.rest); resting && s.missed == 0 {
			e.timers.disarm(&s.rest) // it was not needed
		} else if resting { // while there was a link it was left alone for long
			e.timers.arm(&s.rest, s, min(at, now+uniform(e.rng, 0, e.cfg.BackoffMax)))
		}
	}
	e.rest(now, lost)
	e.askFirst(now, lost)
	e.requeue()
}

// lazyAnswer is how long a server may keep silent though all is well: it lets keep-alives wait for company for a tenth of
// a second, and then has to write them. A client that gives up sooner would give up every connection on which it has
// nothing else to ask, and with it in the end its sessions.
const lazyAnswer = 300 * time.Millisecond

// muteMost bounds how often the patience with a server doubles that greets and answers nothing.
const muteMost = 2

// patience is how long the link may be silent: one lost message is not a lost connection, two are. A server whose answers take longer
// than that gets more time: as was measured, or while nothing is known and no lease can be lost, twice as long each time.
func (e *Engine) patience() time.Duration {
	s, patience := e.link.server, e.cfg.AttemptTimeout*3/2
	if e.live == 0 && !e.link.answered {
		patience <<= min(s.mute, muteMost)
	}
	return max(patience, lazyAnswer, 2*s.slowest)
}

// suspect ends a connection that has been silent for too long.
func (e *Engine) suspect(now time.Duration) bool {
	l := &e.link
	if l.server == nil || !l.silent || now-l.silentSince < e.patience() {
		return false
	}
	if !l.answered {
		l.server.mute++
	}
	e.disconnect(now, true, fmt.Errorf("%w: %s stopped responding", ErrUnavailable, e.nameOf(l.server)))
	return true
}

// doubtAfter is how long a link may be silent before the other servers are asked who leads: a leader that stands still says nothing, and its
// successor is elected within half a second. Where answers take longer it is twice what they take.
const doubtAfter = 250 * time.Millisecond

// doubtMost bounds that. An answer that an outage has held up says little about the next one, and a lease may end meanwhile. To ask too
// early costs a connection, never the link.
const doubtMost = 500 * time.Millisecond

// doubtAt is when the others are asked if the link stays silent.
func (l *link) doubtAt() time.Duration {
	return l.silentSince + min(max(doubtAfter, 2*l.server.slowest), doubtMost)
}

// fallsSilent: something was sent, and nothing has come since.
func (e *Engine) fallsSilent(now time.Duration) {
	l := &e.link
	l.silent, l.silentSince, l.doubted = true, now, false
	if len(e.servers) > 1 && !l.doubt.armed() {
		e.timers.arm(&l.doubt, l, l.doubtAt())
	}
}

// doubtLink asks the other servers, if the link is still silent. It stays the link unless another member answers: see succeeded.
func (e *Engine) doubtLink(now time.Duration) {
	l := &e.link
	if l.server == nil || !l.silent {
		return
	}
	if at := l.doubtAt(); now < at {
		e.timers.arm(&l.doubt, l, at)
		return
	}
	l.doubted = true
	for _, s := range e.servers {
		if s != l.server {
			s.shown = nil
			e.timers.disarm(&s.rest)
		}
	}
}

// better says why the link is to be left for a server that has answered; nil: it is not. Only who leads answers. So if the link is silent and that
// is another member, it has succeeded the one at the other end. And the leader itself is better than a detour to it.
func (e *Engine) better(now time.Duration, s *server) error {
	l := &e.link
	switch {
	case l.server == nil:
	case l.silent && now-l.silentSince >= doubtAfter && s.shown.GetMemberId() != l.member:
		return fmt.Errorf("%w: %s stopped responding, and another member leads", ErrUnavailable, e.nameOf(l.server))
	case l.successor == s && s.shown.GetMemberId() != l.member:
		return fmt.Errorf("%w: %s transferred leadership to %s", ErrUnavailable, e.nameOf(l.server), e.nameOf(s))
	case l.straight == s && s.shown.GetMemberId() == l.member:
		return fmt.Errorf("%w: %s only forwards to %s", ErrDetour, e.nameOf(l.server), e.nameOf(s))
	}
	return nil
}

// timed notes how long an answer took. An acquire tells nothing: it may have waited for its lock.
func (e *Engine) timed(now time.Duration, r *request) {
	s := e.link.server
	if s == nil || !r.sent || r.kind == kindAcquire {
		return
	}
	e.link.answered, s.mute = true, 0
	took := min(now-max(r.firstSent, e.link.since), lateShare*e.cfg.AttemptTimeout)
	s.slowest = max(took, s.slowest-s.slowest/8)
}

// elsewhere moves on from a server that says it cannot help, if there is another.
func (e *Engine) elsewhere(now time.Duration, reason dlmv1.Reason) bool {
	turnedAway := reason == dlmv1.Reason_REASON_NOT_LEADER || reason == dlmv1.Reason_REASON_UNAVAILABLE
	if !turnedAway || len(e.servers) == 1 || e.link.server == nil {
		return false
	}
	e.disconnect(now, true, fmt.Errorf("%w: %s: %v", ErrUnavailable, e.nameOf(e.link.server), reason))
	return true
}

// changeCluster: the sessions and the time of another cluster mean nothing here.
func (e *Engine) changeCluster(h *dlmv1.Hello) {
	first := e.cluster == nil
	e.cluster = bytes.Clone(h.GetClusterId())
	for _, s := range e.servers {
		s.heir, s.foreign = 0, false
	}
	if first {
		return
	}
	e.loseAll(lossError(ErrCluster, fmt.Sprintf("the new cluster ID is %x", e.cluster)))
	e.mark, e.seen, e.position, e.missedAt = mark{}, 0, 0, 0
}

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
