package engine

import (
	"bytes"
	"fmt"
	"slices"
	"time"

	dlmv1 "dlm/api/dlm/v1"
)

// How the engine finds a server, and makes sure that all of them are one cluster.
//
//	server:  resting --pause over--> asked --hello--> heard --chosen--> the link
//	            ^                      |                |
//	            +---- refused, gone ---+                +--- another was chosen: its connection is closed
//
// All servers of the list are asked at once, and one of those that answer becomes the link. Before that, silent ones are waited for
// briefly, since all that answer must show one cluster id: in two clusters a lock has two holders. If the id is known already, nobody is
// waited for. A server that was silent is asked again and again while the link stands, and all are when the link itself falls silent. Whenever two have shown different ids, nothing that either grants can be trusted: whatever is
// held here is lost, and every call ends with an error that names both.
//
// A server may need longer than an attempt is waited for. The attempt then goes on, and another is made beside it: a path with slow
// answers ends in a connection as well as one that loses the first packet.

// server is one of Config.Servers, or one of which the cluster has told (heirs.go).
type server struct {
	number  int
	rest    timer // the pause before it is asked again
	backoff backoff
	// shown is the hello that it said last; nil since the link was lost, or this server, whatever came first.
	shown *dlmv1.Hello
	// slowest is how long its answers may take: what was measured, forgotten little by little.
	slowest time.Duration
	// missed counts the attempts since its last hello that failed; mute the links that ended without an answer to anything.
	missed, mute int
	spared       bool // it rests because another one is asked first

	address string // as the application has named it, or the cluster
	heir    int    // its place in the order in which servers would lead, 1 = it does; 0 = it is not of the group, or nobody has told
	met     bool   // it was reached there
	foreign bool   // the address leads to another cluster
}

// attempt is a connection that is not the link: being made, without a hello yet, or with one and not chosen yet.
type attempt struct {
	conn      uint64
	server    *server
	connected bool
	heard     bool
	late      bool // another may be made beside it
	since     time.Duration
	timer     timer
}

// lateShare is how many times as long as an attempt is waited for it may go on, and lateMost how many do at each server.
const (
	lateShare = 16
	lateMost  = 4
)

// unityShare is the part of an attempt's time for which silent servers are waited for when another has answered.
const unityShare = 10

// watchShare is how many times as long as usual the pauses may become between questions to a silent server while another is the link.
const watchShare = 15

func (e *Engine) newServers() {
	for i := range e.cfg.Servers {
		s := &server{number: i}
		if i < len(e.cfg.Names) {
			s.address = e.cfg.Names[i]
		}
		e.servers = append(e.servers, s)
	}
	e.link.next = int(uniform(e.rng, 0, time.Duration(e.cfg.Servers-1)))
}

func (e *Engine) nameOf(s *server) string {
	if s.address != "" {
		return s.address
	}
	return fmt.Sprintf("server %d", s.number)
}

// wantsAsk says whether the server is to be asked now.
func (e *Engine) wantsAsk(s *server) bool {
	if s.rest.armed() || s.shown != nil || e.link.server == s || e.learned(s) && !e.useful(s) {
		return false
	}
	return !slices.ContainsFunc(e.attempts, func(a *attempt) bool { return a.server == s && !a.late })
}

func (e *Engine) wantsDial() bool { return e.needed() && slices.ContainsFunc(e.servers, e.wantsAsk) }

// dial asks all servers that are to be asked.
func (e *Engine) dial(now time.Duration) (dials []Dial) {
	if !e.needed() {
		return nil
	}
	for i := range e.servers {
		s := e.servers[(e.link.next+i)%len(e.servers)]
		if !e.wantsAsk(s) {
			continue
		}
		e.lastConn++
		a := &attempt{conn: e.lastConn, server: s, since: now}
		e.attempts = append(e.attempts, a)
		e.timers.arm(&a.timer, a, now+e.cfg.AttemptTimeout)
		dials = append(dials, Dial{Conn: a.conn, Server: s.number, Address: s.address})
	}
	return dials
}

func (e *Engine) attemptOf(conn uint64) *attempt {
	for _, a := range e.attempts {
		if a.conn == conn {
			return a
		}
	}
	return nil
}

// expire: the attempt has taken as long as it is waited for, or as long as it may.
func (a *attempt) expire(e *Engine, now time.Duration, _ *timer) {
	if a.late {
		e.drop(a, true)
		return
	}
	a.late = true
	e.timers.arm(&a.timer, a, now+(lateShare-1)*e.cfg.AttemptTimeout)
	e.event(Event{Kind: EventSilent, Server: a.server.number})
	a.server.missed++
	e.crooked(a.server)
	e.askOthers()
	late := 0
	for _, o := range slices.Backward(slices.Clone(e.attempts)) {
		if o.server == a.server && o.late {
			if late++; late > lateMost {
				e.drop(o, true)
			}
		}
	}
	e.rest(now, a.server)
	e.choose(now)
}

// drop forgets an attempt.
func (e *Engine) drop(a *attempt, closeIt bool) {
	e.timers.disarm(&a.timer)
	e.attempts = slices.DeleteFunc(e.attempts, func(o *attempt) bool { return o == a })
	if closeIt {
		e.closes = append(e.closes, a.conn)
	}
}

// rest lets a server alone for a while.
func (e *Engine) rest(now time.Duration, s *server) {
	most := e.cfg.BackoffMax
	if e.link.server != nil {
		most *= watchShare
	}
	e.timers.arm(&s.rest, s, now+s.backoff.next(e.rng, e.cfg.BackoffMin, most))
}

// expire ends the pause: the next Flush asks.
func (s *server) expire(*Engine, time.Duration, *timer) { s.spared = false }

// Connected says that the connection of a Dial stands.
func (e *Engine) Connected(now time.Duration, conn uint64) {
	now = e.advance(now)
	if a := e.attemptOf(conn); a != nil && !a.connected {
		a.connected, a.since = true, now
		if !a.late {
			e.timers.arm(&a.timer, a, now+e.cfg.AttemptTimeout)
		}
	}
}

// Disconnected says that a connection, or the attempt at one, has failed or ended.
func (e *Engine) Disconnected(now time.Duration, conn uint64) {
	now = e.advance(now)
	if e.link.server != nil && conn == e.link.conn {
		e.disconnect(now, false, nil)
		return
	}
	a := e.attemptOf(conn)
	if a == nil {
		return
	}
	e.drop(a, false)
	if a.heard {
		a.server.shown = nil
	}
	if !a.late {
		a.server.missed++
		e.rest(now, a.server)
	}
	e.crooked(a.server)
	e.askOthers()
	e.choose(now)
}

// hello takes the first word of a server.
func (e *Engine) hello(now time.Duration, a *attempt, h *dlmv1.Hello) {
	if a.heard {
		return
	}
	if e.strange(a.server, h) {
		e.drop(a, true)
		return
	}
	a.heard, a.server.shown, a.server.missed, a.server.met = true, h, 0, true
	if e.link.successor != a.server { // or else it has greeted us when it began to lead
		a.server.slowest = max(a.server.slowest, now-a.since)
	}
	e.timers.disarm(&a.timer)
	e.timers.disarm(&a.server.rest)
	for _, o := range slices.Clone(e.attempts) {
		if o.server == a.server && o != a {
			e.drop(o, true)
		}
	}
	e.choose(now)
}

// choose makes a link of a server that has answered, as soon as it may.
func (e *Engine) choose(now time.Duration) {
	var best *attempt
	wait := false
	for _, a := range e.attempts {
		if a.heard && (best == nil || e.turn(a.server) < e.turn(best.server)) {
			best = a
		}
		wait = wait || !a.heard && a.server.missed == 0 && !e.learned(a.server)
	}
	if best == nil {
		e.timers.disarm(&e.link.unity)
		e.link.waited = false
		return
	}
	if e.disunity(now) {
		return
	}
	shown := best.server.shown
	if why := e.better(now, best.server); why != nil {
		e.disconnect(now, true, why)
		best.server.shown = shown
	}
	if e.link.server == nil {
		// A cluster that is known already is no worse for another one beside it, which will be found out.
		if wait && !e.link.waited && !bytes.Equal(e.cluster, shown.GetClusterId()) {
			if !e.link.unity.armed() {
				e.timers.arm(&e.link.unity, &e.link, now+e.cfg.AttemptTimeout/unityShare)
			}
			return
		}
		e.connect(now, best)
	}
	for _, a := range slices.Clone(e.attempts) {
		if a.heard {
			e.drop(a, true) // it has shown what we wanted to know
		}
	}
}

// turn is the place of a server in the order in which they are preferred.
func (e *Engine) turn(s *server) int {
	return (s.number - e.link.next + len(e.servers)) % len(e.servers)
}

// disunity ends everything if two servers have shown different ids.
func (e *Engine) disunity(now time.Duration) bool {
	var one *server
	for _, s := range e.servers {
		switch {
		case s.shown == nil:
		case one == nil:
			one = s
		case !bytes.Equal(s.shown.GetClusterId(), one.shown.GetClusterId()):
			e.part(now, fmt.Errorf("%w: %s belongs to cluster %x and %s to cluster %x: only servers of one cluster may be listed together",
				ErrCluster, e.nameOf(one), one.shown.GetClusterId(), e.nameOf(s), s.shown.GetClusterId()))
			return true
		}
	}
	return false
}

// part gives up all servers, and whatever was had or wanted of them.
func (e *Engine) part(now time.Duration, why error) {
	e.loseAll(lossError(why, ""))
	for _, c := range slices.Clone(e.calls.at) {
		if c != nil && e.calls.get(c.id) == c {
			e.dropRequest(c.req)
			e.complete(c, Completion{Session: c.session, Err: why})
		}
	}
	e.cluster, e.mark = nil, mark{} // what comes next is believed no more easily than the first
	if e.link.server != nil {
		e.disconnect(now, true, why)
	}
	for _, a := range slices.Clone(e.attempts) {
		e.drop(a, true)
	}
	e.choose(now)
	for _, s := range e.servers {
		s.shown = nil
		if !s.rest.armed() {
			e.rest(now, s)
		}
	}
}
