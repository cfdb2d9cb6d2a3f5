package sim

import (
	"fmt"
	"slices"
	"strconv"
	"time"

	dlmv1 "dlm/api/dlm/v1"
	"dlm/client/engine"
	"dlm/netsim"
	"dlm/replica"
	"dlm/sim/internal/check"
	"dlm/sim/plan"
)

// A run ends with these steps, after the plan's faults have healed:
//
//  1. A leader is elected (L5).
//  2. The calm: the plan's operations continue under mild faults, which sessions must survive (L4).
//  3. The sessions that clients have given up must be closed (G8).
//  4. The drain: holders release, more acquires arrive, and one client dies for good. Every queue
//     must empty (L2), and no hold may remain that its client does not know about (G8).
//  5. All sessions close, and every call ends (L1).
//  6. The power is cut once more, and everything acknowledged must survive (G5).
const (
	restartMost = 4 * time.Second        // a server that was down starts again
	leaderMost  = 2 * time.Second        // from the start of a server to its lead (L5): recovery included
	electedMost = 6 * time.Second        // the same where several have to elect it: timeouts, and votes that are split
	calm        = 4 * time.Second        // with the plan's own operations
	drainHold   = 20 * time.Millisecond  // how long a holder holds while the world drains
	drainSlack  = 500 * time.Millisecond // what two round trips, two syncs and a few pauses may take in a healed world
)

// settle runs the steps above.
func (w *World) settle() {
	canContinue := w.awaitTableRepair()
	if !canContinue {
		return
	}
	w.healedAt, w.healedFrom = w.logCheck.Index+1, max(w.healedFrom, w.sim.Now())
	most := w.leadMost()
	if !w.runUntil(w.sim.Now()+most, w.led) {
		w.fail("L5", "nobody leads %v after the last fault", most)
		return
	}
	w.checked("L5")
	calmEnd := w.scheduleMildFaults()
	w.runUntil(calmEnd, nil)
	w.checkAbandonedSessionsClosed()
	w.drainQueues()
	w.checkNoOrphanedHolds()
	w.closeAll()
	idle := w.runUntilIdle()
	if !idle && w.restoreLostBlocks() {
		idle = w.runUntilIdle()
	}
	if !idle {
		w.fail("L1", "%s, 60 s after all was healed", w.unfinished())
		return
	}
	w.lastCheck()
}

// runUntilIdle runs for up to 60 s, and reports whether all calls and all server work have ended.
func (w *World) runUntilIdle() bool {
	return w.runUntil(w.sim.Now()+60*time.Second, func() bool { return !w.calling() && w.unfinished() == "" })
}

// leadMost is how long it may take until the server leads, if it is down. Each damage may be refused first, one after the other.
func (w *World) leadMost() time.Duration {
	refusals := 0
	for _, s := range w.servers {
		refusals = max(refusals, s.disks.unrepaired())
	}
	most := leaderMost
	if len(w.servers) > 1 {
		most = electedMost
	}
	return time.Duration(1+refusals)*restartMost + most
}

// scheduleMildFaults schedules the plan's leader failures and connection resets for the calm, and
// returns when the calm ends. A session must survive them (L4), because it can be renewed between
// any two. The calm outlasts most TTLs, so a session that is not renewed expires.
func (w *World) scheduleMildFaults() (end time.Duration) {
	every, end := w.plan.Config.CalmResets, w.sim.Now()+calm
	if w.plan.Config.CalmKills > 0 && len(w.servers) > 1 {
		end = max(end, w.killLeaders())
	}
	if every == 0 {
		return end
	}
	end += calm / 2
	rng := netsim.NewRNG(w.plan.Seed, plan.StreamCalm)
	for _, c := range w.clients {
		for at := w.sim.Now() + rng.Between(0, every); at < end; at += rng.Between(every*3/4, every) {
			w.sim.At(at, func() {
				w.count("reset in the calm")
				w.net.ResetClient(c.id)
			})
		}
	}
	return end
}

func (w *World) led() bool { return w.allUp() && w.leader() != nil }

// outageBegins: a server goes down. In a healed world it does so only when it has found damage from before, and then nothing is renewed
// and nobody served; or the plan kills leaders.
func (w *World) outageBegins() {
	if w.failover {
		w.guarded.only(survivesFailover)
	} else {
		w.guarded.safe = nil
	}
	w.outage = w.sim.Now()
}

func (w *World) outageEnds() {
	w.healedFrom = max(w.healedFrom, w.sim.Now())
	w.logCheck.Drain.Extend(w.logCheck, w.sim.Now()-w.outage+leaderMost)
}

// drainQueues ends the plan's operations, makes every live holder release, and adds more acquires to
// the queues. It kills one client meanwhile, and waits until the queues are empty.
func (w *World) drainQueues() {
	rng := netsim.NewRNG(w.plan.Seed, plan.StreamDrain)
	w.logCheck.Drain.Begin(w.logCheck, w.sim.Now(), w.drainSmall())
	for _, c := range w.clients {
		for _, a := range c.actors {
			a.closed = true
		}
	}
	for _, k := range w.leases.told {
		if c := w.clients[k.Client]; c.life == k.Life {
			c.letGo(k)
		}
	}
	for range 2 {
		for _, c := range w.clients {
			for _, a := range c.actors {
				a.want("lock-"+strconv.Itoa(rng.IntN(2)), rng.Chance(250_000))
			}
		}
	}
	dead := w.clients[rng.IntN(len(w.clients))]
	w.sim.After(rng.Between(0, 4*drainHold), func() {
		if dead.up && len(w.plan.Faults) > 0 { // a plan without faults is to show what happens without any
			w.guarded.dropped(dead)
			dead.crash(24*time.Hour, 0)
		}
	})
	w.runUntil(w.sim.Now()+drainSlack, nil)
	w.runUntil(w.sim.Now()+24*time.Hour, func() bool { return !w.logCheck.Drain.Overdue(w.logCheck, w.sim.Now()) })
	w.endWatches()
	if !w.runUntil(w.sim.Now()+time.Minute, func() bool { return !w.calling() }) {
		w.fail("L1", "%s, a minute after the last queue has emptied", w.openCalls())
	}
	w.runUntil(w.sim.Now()+drainSlack, nil)
}

// drainSmall is what a live holder needs to hear of its grant and to let go. A grant whose answer was lost before the
// world was healed is asked for again when the engine's turn to do so comes.
func (w *World) drainSmall() time.Duration {
	return queuedRetryMost + drainHold + drainSlack + w.plan.Config.BackoffMax
}

// queuedRetryMost is the longest that an engine lets a waiting acquire go without asking again, by its default.
const queuedRetryMost = 6250 * time.Millisecond

// letGo unlocks what is held, and also what was lost if its session waits for the application to confirm that.
func (c *client) letGo(k *check.Claim) {
	byHand := false
	for _, a := range c.actors {
		byHand = byHand || a.session == k.Session && a.plan.ByHand
	}
	if !byHand && !k.Yes {
		return
	}
	c.later(time.Millisecond, func() {
		what := asked{session: k.Session, op: &dlmv1.Request{Op: &dlmv1.Request_Release{Release: &dlmv1.Release{Lock: k.Lock, Token: k.Token}}}}
		c.made(c.engine.Unlock(c.read(), 0, k.Session, k.Lock, k.Token), 0, what, func(engine.Completion) {})
	})
}

// want asks for a lock while the world drains.
func (a *actor) want(lock string, shared bool) {
	if !a.c.up || a.session == 0 {
		return
	}
	op := &plan.Op{Kind: plan.OpLock, Lock: lock, Shared: shared, Wait: -1}
	a.c.later(time.Millisecond, func() {
		if a.own() != 0 {
			a.busy++
			a.lock(op)
		}
	})
}

// calling says whether calls have not ended.
func (w *World) calling() bool {
	return slices.ContainsFunc(w.clients, func(c *client) bool { return len(c.calls) > 0 })
}

// openCalls names the calls that have not ended; "" = there are none.
func (w *World) openCalls() string {
	for _, c := range w.clients {
		if len(c.calls) > 0 {
			k := c.calls[0]
			return fmt.Sprintf("client %d has %d open calls, the oldest since %v: session %d, %v%v", c.id, len(c.calls), k.made, k.asked.session, k.asked.op, k.asked.read)
		}
	}
	return ""
}

// closeAll lets every actor give up and close its session.
func (w *World) closeAll() {
	for _, c := range w.clients {
		if !c.up {
			c.start()
		}
		for _, a := range c.actors {
			if a.session != 0 {
				c.later(time.Millisecond, func() {
					if a.session != 0 {
						a.close(func() {})
					}
				})
			}
		}
	}
}

// checkNoOrphanedHolds fails if a live session still holds a lock (G8). After the drain every known
// hold has been released, so its client cannot know about this one. The check must run before the
// sessions are closed, which would release such holds.
func (w *World) checkNoOrphanedHolds() {
	for _, c := range w.clients {
		for _, a := range c.actors {
			if !c.up || a.session == 0 {
				continue
			}
			w.checked("G8 orphans")
			for _, k := range w.logCheck.Locks {
				for _, h := range k.Holds {
					if h.Session == a.session && !h.Revoked && !w.outcomes.isKeptByClient(h.Token) {
						w.fail("G8", "session %d holds %q under token %d, and nobody of client %d knows of it", h.Session, k.Name, h.Token, c.id)
					}
				}
			}
		}
	}
}

// checkAbandonedSessionsClosed fails unless the sessions that clients have given up are closed soon
// (G8). Cluster time stands still in an outage, so such a session would otherwise live on, and be
// granted the locks that it waited for.
//
// A client that awaits a hello cannot tell a busy server from one that has lost power. It waits until
// TCP ends the connection, so the time counts from then.
func (w *World) checkAbandonedSessionsClosed() {
	cfg := w.plan.Config
	for _, c := range w.clients {
		w.net.KeepAlive(c.id)
	}
	if !w.runUntil(w.sim.Now()+2*(cfg.AttemptTimeout+cfg.BackoffMax)+drainSlack, func() bool { return w.abandonedSession() == "" }) {
		w.fail("G8", "%s", w.abandonedSession())
	}
}

// abandonedSession describes a session that its client has given up but the log has not ended, or
// returns "" if there is none.
func (w *World) abandonedSession() string {
	for _, c := range w.clients {
		if !c.up {
			continue
		}
		for _, s := range w.logCheck.Sessions {
			if s.Ended || s.Revoked || w.losses.delays[s.ID] || c.instances[s.ID] != s.Instance {
				continue
			}
			if slices.Contains(w.replies.CloseDenied, s.ID) {
				continue // a withdrawn token must not end a session that its replacement has used
			}
			w.checked("G8 ghosts")
			if _, lives := c.engine.SessionEnd(s.ID); !lives {
				return fmt.Sprintf("session %d lives until cluster time %d, and client %d has given it up", s.ID, s.Deadline, c.id)
			}
		}
	}
	return ""
}

// unfinished says what is still to come to rest.
func (w *World) unfinished() string {
	for _, s := range w.servers {
		if !s.up {
			return fmt.Sprintf("server %d is down", s.id)
		}
	}
	if open := w.openCalls(); open != "" {
		return open
	}
	for _, k := range w.logCheck.Locks {
		if k.Used() {
			v := k.At(w.logCheck.Index)
			return fmt.Sprintf("%q is not free (G8): %s", k.Name, v.Describe())
		}
	}
	for _, s := range w.logCheck.Sessions {
		if !s.Ended {
			return fmt.Sprintf("session %d lives (G8)", s.ID)
		}
	}
	if wrong := w.incomplete(); wrong != "" {
		return wrong
	}
	for _, s := range w.servers {
		switch {
		case !s.node.Idle():
			return fmt.Sprintf("server %d is busy", s.id)
		case s.node.Disk().Level != replica.DiskOK:
			return fmt.Sprintf("the disk of server %d has room and is said to be %v", s.id, s.node.Disk().Level)
		case s.node.Applied() != w.servers[0].node.Applied():
			return fmt.Sprintf("server %d has applied the log up to position %d, and server 0 up to %d", s.id, s.node.Applied(), w.servers[0].node.Applied())
		}
	}
	return ""
}

// lastCheck compares the end with the log, cuts the power of all servers once more, and compares again.
func (w *World) lastCheck() {
	w.raised()
	w.compareAll()
	applied := w.servers[0].node.Applied()
	for _, s := range w.servers {
		s.end(true, nil)
	}
	most := w.leadMost()
	for _, s := range w.servers {
		s.start(nil)
	}
	if w.failure != nil {
		return
	}
	if !w.runUntil(w.sim.Now()+most, w.rested) {
		w.fail("L5", "nobody leads %v after the last restart, or not all are at rest", most)
		return
	}
	w.checked("L5")
	for _, s := range w.servers {
		if s.node.Applied() < applied {
			w.fail("G5", "log position %d was applied, %d is the last one after a power cut", applied, s.node.Applied())
		}
	}
	w.compareAll()
	for _, s := range w.servers {
		s.backups.restore()
	}
	s := w.servers[0]
	w.note("end", s.node.Core().Hash(), s.node.Applied(), s.node.Core().LastToken())
}

// rested says whether somebody leads, and all have done what there is to do.
func (w *World) rested() bool {
	if !w.led() {
		return false
	}
	for _, s := range w.servers {
		if !s.node.Idle() || s.node.Applied() != w.servers[0].node.Applied() {
			return false
		}
	}
	return true
}

// compareAll holds the tables and the files of each server against the log.
func (w *World) compareAll() {
	for _, s := range w.servers {
		s.tables()
		s.checkFiles()
	}
}

// tables holds the server's tables against the log's.
func (s *server) tables() {
	for _, r := range []*dlmv1.Read{
		{Op: &dlmv1.Read_ListLocks{ListLocks: &dlmv1.ListLocks{}}},
		{Op: &dlmv1.Read_ListSessions{ListSessions: &dlmv1.ListSessions{}}},
		{Op: &dlmv1.Read_ListFiles{ListFiles: &dlmv1.ListFiles{}}},
		{Op: &dlmv1.Read_ListHistory{ListHistory: &dlmv1.ListHistory{Limit: 1000}}},
	} {
		if wrong := s.w.logCheck.ReadError(r, s.node.Core().Read(r)); wrong != "" {
			s.w.fail("G6", "server %d has %s", s.id, wrong)
		}
	}
}
