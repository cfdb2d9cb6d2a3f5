package sim

import (
	"fmt"
	"slices"
	"time"

	"dlm/sim/internal/check"
	"dlm/sim/internal/fault"
	"dlm/sim/internal/machine"
	"dlm/sim/internal/model"
	"dlm/sim/internal/workload"
	"dlm/sim/spec"
)

const (
	// startToElection bounds the time from the start of a cluster's servers until one leads (L5). It
	// covers recovery, timeouts and split votes.
	startToElection = 6 * time.Second
	// healthySlack covers two round trips, two syncs and a few pauses, once the faults have ended.
	healthySlack = 500 * time.Millisecond
	// maxQueuedRetry is the longest default interval at which an engine repeats a waiting acquire.
	maxQueuedRetry = 6250 * time.Millisecond
)

// finish ends the plan's faults, and requires that everything comes to rest:
//
//  1. All servers are members again, and a cluster survives slow disks and distance (L5).
//  2. A leader is elected (L5).
//  3. The calm: the operations continue under mild faults, which sessions must survive (L4).
//  4. The sessions that clients have given up are closed (G8).
//  5. The drain: every queue empties (L2), and no hold remains that its client does not know (G8).
//  6. All sessions close, and every call ends (L1).
//  7. The power is cut once more, and everything acknowledged survives (G5).
func (w *World) finish() {
	c := w.cluster
	w.faults.Heal()
	w.rejoinAll()
	w.faults.RunWithSlowDisks()
	w.faults.RunAtDistance()
	if repaired := w.faults.AwaitTableRepair(); !repaired {
		return
	}
	c.ExtendDisturbance(c.Now())
	c.On.CalmBegan.Publish(c.Now())
	if limit := w.leaderLimit(); !c.Await(limit, w.hasLeader) {
		c.Fail("L5", "nobody leads %v after the last fault", limit)
		return
	}
	c.Checked("L5")
	w.faults.RunCalm()
	w.awaitAbandonedSessions()
	w.drain()
	w.apps.EachSession(w.checks.CheckNoOrphans)
	w.apps.CloseSessions()
	if w.awaitRest() {
		w.cutPower()
	}
}

func (w *World) rejoinAll() {
	c := w.cluster
	if c.Config.Grows {
		for _, s := range c.Servers {
			s.Join()
		}
		c.Await(time.Minute, func() bool { return c.AllUp() && c.MembershipGap() == "" })
	}
	c.On.Rejoined.Publish(c.Now())
}

func (w *World) hasLeader() bool { return w.cluster.AllUp() && w.cluster.Leader() != nil }

// leaderLimit bounds the time until hasLeader holds. Each corruption on a disk may cost one more restart.
func (w *World) leaderLimit() time.Duration {
	restarts := time.Duration(1+w.faults.MostCorruptions()) * fault.MaxRestartDelay
	if len(w.cluster.Servers) > 1 {
		return restarts + startToElection
	}
	return restarts + check.StartToLead
}

// goesAway reports whether problem returns "" within the limit.
func (w *World) goesAway(limit time.Duration, problem func() string) bool {
	return w.cluster.Await(limit, func() bool { return problem() == "" })
}

// awaitAbandonedSessions requires that clients soon close the sessions that they have given up. Cluster
// time stands still in an outage, so such a session would otherwise live on, and be granted locks.
//
// A client that awaits a hello cannot tell a busy server from one that has lost power. It waits until
// TCP ends the connection, so the time counts from then, and from the end of any guarded work. It also
// counts from a server's last start: one that finds injected corruption stops even after the faults.
func (w *World) awaitAbandonedSessions() {
	c := w.cluster
	c.Await(24*time.Hour, func() bool { return !w.checks.CloseAwaitsGuard() })
	limit := 2*(c.Config.AttemptTimeout+c.Config.BackoffMax) + healthySlack
	for stops := w.faults.MostCorruptions() * len(c.Servers); ; stops-- {
		c.Await(w.leaderLimit(), c.AllUp)
		began := c.Now()
		for client := range c.Clients {
			c.Net.KeepAlive(client)
		}
		if w.goesAway(limit, w.checks.AbandonedSession) {
			return
		}
		if stopped := !c.AllUp() || c.DisturbedUntil() > began; !stopped || stops == 0 {
			c.Fail("G8", "an abandoned session is not closed: %s", w.checks.AbandonedSession())
			return
		}
	}
}

// drain stops the operations, makes every holder release, adds more waiters and kills one client. It
// then waits until the queues are empty, and the watches have seen that.
func (w *World) drain() {
	c, log := w.cluster, w.checks.Log
	// If a grant's answer was lost during the faults, its holder learns of it only at the next retry.
	perHolder := maxQueuedRetry + workload.DrainHold + healthySlack + c.Config.BackoffMax
	log.Drain.Begin(log, c.Now(), perHolder)
	w.apps.Stop()
	w.checks.EachClaim(w.apps.Release)
	rng := c.Stream(spec.StreamDrain)
	for range 2 {
		w.apps.Contend(rng)
	}
	w.faults.KillOneClient(rng, 4*workload.DrainHold)
	c.RunFor(healthySlack)
	c.Await(24*time.Hour, func() bool {
		stillWaiting := log.Drain.Overdue(log, c.Now()) // it fails the run if a waiter is overdue
		return !stillWaiting
	})
	missedChange := func() string { return w.checks.MissedChange(w.apps.Watches) }
	if !w.goesAway(maxQueuedRetry+time.Second+healthySlack, missedChange) {
		c.Fail("L3", "a watch misses a change: %s", missedChange())
	}
	w.apps.EndWatches()
	if !c.Await(time.Minute, w.allCallsEnded) {
		c.Fail("L1", "%s, a minute after the last queue has emptied", w.openCalls())
	}
	c.RunFor(healthySlack)
}

func (w *World) allCallsEnded() bool {
	return !slices.ContainsFunc(w.cluster.Clients, func(c *machine.Client) bool {
		n, _ := c.OpenCalls()
		return n > 0
	})
}

// openCalls describes the first client that has any, or returns "".
func (w *World) openCalls() string {
	for _, c := range w.cluster.Clients {
		if n, oldest := c.OpenCalls(); n > 0 {
			return fmt.Sprintf("client %d has %d open calls, the oldest since %v: session %d, %v%v",
				c.ID(), n, oldest.Began, oldest.Session, oldest.Request, oldest.Read)
		}
	}
	return ""
}

// markDelay is how long a server's log is idle before its last write, a sync marker.
const markDelay = time.Second

// awaitRest reports whether all calls, sessions and work of the servers end within a minute. It waits
// longer if a killed client's session cannot have expired by then.
func (w *World) awaitRest() bool {
	limit := time.Minute
	for _, s := range w.checks.Log.Sessions {
		if !s.Ended {
			limit = max(limit, time.Duration(s.TTL)+markDelay+healthySlack)
		}
	}
	done := func() bool { return w.allCallsEnded() && w.unfinished() == "" }
	rests := w.cluster.Await(limit, done)
	if !rests && w.faults.RestoreLostBlocks() {
		rests = w.cluster.Await(limit, done)
	}
	if !rests {
		w.cluster.Fail("L1", "%s, %.0f s after all was healed", w.unfinished(), limit.Seconds())
	}
	return rests
}

// unfinished describes something that has not come to rest, or returns "".
func (w *World) unfinished() string {
	c := w.cluster
	for _, s := range c.Servers {
		if !s.Up() {
			return fmt.Sprintf("server %d is down", s.ID())
		}
	}
	for _, describe := range []func() string{w.openCalls, w.checks.RemainingState, c.MembershipGap, w.busyServer} {
		if problem := describe(); problem != "" {
			return problem
		}
	}
	for _, s := range c.Servers {
		if level, low := s.SpaceLevel(); low {
			return fmt.Sprintf("the disk of server %d has space and is said to be %s", s.ID(), level)
		}
	}
	return ""
}

// busyServer describes a server that has work left, or returns "". All servers must be up.
func (w *World) busyServer() string {
	reference := w.cluster.Servers[0].Replica.Applied()
	for id, s := range w.cluster.Servers {
		if !s.Replica.Idle() {
			return fmt.Sprintf("server %d is busy", id)
		}
		if applied := s.Replica.Applied(); applied != reference {
			return fmt.Sprintf("server %d has applied position %d, and server 0 position %d", id, applied, reference)
		}
	}
	return ""
}

// cutPower compares all servers with the model before and after a power cut, and restores the backups.
func (w *World) cutPower() {
	c := w.cluster
	w.checks.CheckVersion()
	w.compareServers()
	applied := c.Servers[0].Replica.Applied()
	for _, s := range c.Servers {
		s.Exit(machine.Exit{PowerCut: true})
	}
	limit := w.leaderLimit()
	for _, s := range c.Servers {
		s.Start()
	}
	if c.Failed() {
		return
	}
	if !c.Await(limit, func() bool { return w.hasLeader() && w.busyServer() == "" }) {
		c.Fail("L5", "nobody leads %v after the last restart, or not all are at rest", limit)
		return
	}
	c.Checked("L5")
	node := c.Servers[0].Replica // all have applied the same index
	if node.Applied() < applied {
		c.Fail("G5", "log position %d was applied, %d is the last one after a power cut", applied, node.Applied())
	}
	w.compareServers()
	w.faults.RestoreBackups()
	c.Note("end", node.Core().Hash(), node.Applied(), node.Core().LastToken())
}

func (w *World) compareServers() {
	for id, s := range w.cluster.Servers {
		w.checks.CheckTable(s)
		w.checks.CheckFiles(func(f *model.File) check.StoredFile { return w.faults.ReadFile(id, f) })
	}
}
