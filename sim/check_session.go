package sim

import (
	"errors"
	"slices"
	"time"

	dlmv1 "dlm/api/dlm/v1"
	"dlm/client/engine"
	"dlm/sim/internal/check"
)

// reconnected is how long after the last fault a client may still give up a connection from before.
const reconnected = 3 * time.Second

// sessionGuard checks L4 once all is healed: a session that was opened or has had a renewal answered since then, and whose
// process lives, is never lost to its lease: neither by the client's clock nor by the log's.
type sessionGuard struct {
	world   *World
	safe    map[uint64]renewer // by session
	fresh   []uint64           // sessions that the present event has made safe, unless it also ends them
	expired int                // how many of the log's expired sessions were looked at
}

// renewer is the process that renewed a session last, as the session's instance.
type renewer struct {
	client   int
	instance uint64
}

// answer takes one that has reached a client. It makes the session safe if its question was a keep-alive that went out
// after the world was healed. With clocks beyond rho nothing is promised: the server may count a TTL in half the time in
// which the client does.
func (g *sessionGuard) answer(c *client, a *dlmv1.Answer) {
	w := g.world
	g.heard(c)
	if !w.allUp() { // it found damage after this answer had left: an outage, in which nothing is renewed
		return
	}
	if w.healedAt == 0 || w.plan.Config.ClocksBeyondRho || a.GetReason() != dlmv1.Reason_REASON_OK || a.GetIndex() < w.healedAt {
		return
	}
	s := w.logCheck.Session(a.GetSession())
	if s == nil || s.Ended || s.Revoked || c.instances[s.ID] != s.Instance {
		return
	}
	if _, lives := c.engine.SessionEnd(s.ID); !lives { // its lease ran out before this answer came
		return
	}
	asked := w.replies.Out[check.RequestID{Session: s.ID, Instance: s.Instance, Sequence: a.GetSequence()}]
	if asked == nil || asked.At <= w.healedFrom || asked.Op != keepAliveDigest { // in the same instant it may have met the last faults
		return
	}
	g.protect(s, c)
	g.fresh = append(g.fresh, s.ID)
}

// opened makes a session safe that the application has opened since the world was healed: to renew it is the library's job.
func (g *sessionGuard) opened(c *client, k *call, d engine.Completion) {
	w := g.world
	if d.Err != nil || k.asked.op.GetOpen() == nil || w.healedAt == 0 || w.plan.Config.ClocksBeyondRho || k.made <= w.healedFrom {
		return
	}
	if s := w.logCheck.Session(d.Session); s != nil && !s.Ended && !s.Revoked && s.Instance == d.Answer.GetInstance() {
		g.protect(s, c)
	}
}

func (g *sessionGuard) protect(s *check.LogSession, c *client) {
	if g.safe == nil {
		g.safe = map[uint64]renewer{}
	}
	g.safe[s.ID] = renewer{c.id, s.Instance}
}

var keepAliveDigest = check.HashOp(&dlmv1.Request{Op: &dlmv1.Request_KeepAlive{KeepAlive: &dlmv1.KeepAlive{}}})

// closed ends the renewals of a session. It expires if its close has to wait for a guard for too long.
func (g *sessionGuard) closed(session uint64) {
	if slices.ContainsFunc(g.world.losses.guards, func(h *hold) bool { return h.session == session }) {
		delete(g.safe, session)
	}
}

// dropped: the process ends, or the application gives the session up.
func (g *sessionGuard) dropped(c *client) {
	for _, s := range g.world.logCheck.Sessions {
		if by, ok := g.safe[s.ID]; ok && by.client == c.id {
			delete(g.safe, s.ID)
		}
	}
}

// mustKeepLink reports whether a client has no reason to give up its connection. One that has been
// silent since the faults is a reason at any time: an idle client takes that for a slow leader, and
// acts only when a call or its lease requires it.
func (g *sessionGuard) mustKeepLink(c *client) bool {
	w := g.world
	if w.healedAt == 0 || !w.allUp() {
		return false
	}
	// The client may have decided earlier in the step in which the first response arrives.
	wasHeard := c.heardAt > w.healedFrom && c.heardAt < w.sim.Now()
	return w.sim.Now() > w.healedFrom+reconnected && wasHeard
}

// heard notes that a client has got a link or a response.
func (g *sessionGuard) heard(c *client) {
	if w := g.world; w.healedAt != 0 && c.heardAt <= w.healedFrom {
		c.heardAt = w.sim.Now()
	}
}

func (g *sessionGuard) event(c *client, e engine.Event) {
	w := g.world
	if errors.Is(e.Err, engine.ErrDetour) {
		w.count("a client ends a detour")
	} else if errors.Is(e.Err, engine.ErrCredentials) {
		w.count("a client replaces its token")
	} else if e.Kind == engine.EventDisconnected && e.Err != nil && g.mustKeepLink(c) {
		w.fail("L4", "client %d gives up its connection, though all is well: %v", c.id, e.Err)
	}
	if e.Kind == engine.EventConnected {
		g.heard(c)
	}
	if e.Kind == engine.EventLockLost && errors.Is(e.Err, engine.ErrStaleToken) {
		g.stale(c, e)
	}
	if e.Kind != engine.EventSessionLost {
		return
	}
	if _, lives := c.engine.SessionEnd(e.Session); lives {
		w.fail("G2", "client %d hears of the end of session %d when its next instance has begun: it cannot tell whose locks are lost", c.id, e.Session)
	}
	if slices.Contains(g.fresh, e.Session) {
		delete(g.safe, e.Session) // its lease was over before the answer came
		return
	}
	if by, ok := g.safe[e.Session]; ok && by.client == c.id && errors.Is(e.Err, engine.ErrExpired) && !slices.Contains(w.replies.Withdrawn, e.Session) {
		g.world.fail("L4", "client %d lost session %d, though all is well and it renews: %v", c.id, e.Session, e.Err)
	}
}

// stale looks at a hold that a client takes for lost because a request under its token was refused. It may have another token by now, after a
// change of its mode, and is not lost then.
func (g *sessionGuard) stale(c *client, e engine.Event) {
	l := g.world.logCheck
	s := l.Session(e.Session)
	if s == nil || s.Ended || c.instances[s.ID] != s.Instance {
		return
	}
	g.world.checked("L4 changed holds")
	for _, h := range l.Lock(e.Lock).Holds {
		if h.Session == s.ID && !h.Revoked && slices.Contains(h.Former, e.Token) {
			g.world.fail("L4", "client %d takes token %d of %q for lost, and session %d goes on to hold it as token %d: %v", c.id, e.Token, e.Lock, s.ID, h.Token, e.Err)
		}
	}
}

// step is called after each event.
func (g *sessionGuard) step() { g.fresh = g.fresh[:0] }

// entry looks at the sessions that the newest entry has let expire.
func (g *sessionGuard) entry() {
	expired := g.world.logCheck.Expired
	for _, id := range expired[g.expired:] {
		if by, ok := g.safe[id]; ok && by.instance == g.world.logCheck.Session(id).Instance && !slices.Contains(g.world.replies.Withdrawn, id) {
			g.world.fail("L4", "session %d of client %d expires, though all is well and it renews", id, by.client)
		}
	}
	g.expired = len(expired)
	if g.world.healed {
		g.world.checks["L4"] += len(g.safe)
	}
}
