package sim

import (
	"slices"
	"time"

	"dlm/netsim"
	"dlm/replica"
	"dlm/sim/plan"
)

// placementChecker checks where leadership and votes go (L5), and that a full disk is noticed (G10):
//
//	leaves     a leader whose disk is clearly worse than those of a majority hands over
//	stays      no other leader is replaced
//	cooldown   leadership does not follow slow disks around
//	spare      a learner takes the vote of a member that stays down, and not of one that restarts
//
// It judges only periods in which nothing happens to the servers, and their network loses nothing.
type placementChecker struct {
	w watcher

	disturbed time.Duration // until then a fault may have effects
	first     []serverState // when the period began
	since     time.Duration
	leader    serverState   // the last one that was seen
	led       time.Duration // since when, within the period
	needless  int           // changes of leader in the period
	moved     time.Duration // when leadership last left a slow disk that had not stalled; 0 = never
}

// serverState is what the checker sees of a server.
type serverState struct {
	id int
	conditions
	role   role
	term   uint64 // in which it leads; 0 = it does not
	writes int    // to its log so far
	warns  bool   // it says that its disk is short of space

	downSince time.Duration // when its process ended last
}

// conditions stay the same throughout a period.
type conditions struct {
	life    uint64
	up      bool
	latency time.Duration
	limited bool // its disk has a capacity
	full    bool // and less than the reserve is free
}

type role int

const (
	outsider role = iota
	learner
	voter
)

const (
	settles      = 2 * time.Second  // what happened before a period has no more effect
	leavesWithin = 12 * time.Second // a leader notices its disk and hands over
	leavesAfter  = 15               // if it has had this many writes to notice it by
	movesApart   = 20 * time.Second // the least time between two moves away from slow disks
	neverStalls  = 300 * time.Millisecond
	restartTakes = 10 * time.Second // a voter may be down for this long and keep its vote
	spareWithin  = 20 * time.Second
)

// struck ends the period, unless the fault only changes conditions, or concerns clients.
func (c *placementChecker) struck(now time.Duration, f *plan.Fault) {
	switch {
	case f.Kind.OfClients(), f.Kind == plan.FaultDegraded, f.Kind == plan.FaultFull:
	case f.Kind == plan.FaultRemove: // the operator keeps asking
		c.disturbed = time.Duration(1<<63 - 1)
	default:
		c.disturbed = max(c.disturbed, now+f.For+lookEvery)
	}
}

// look takes the state of all servers.
func (c *placementChecker) look(now time.Duration, all []serverState) {
	if now < c.disturbed || !slices.EqualFunc(all, c.first, func(a, b serverState) bool { return a.conditions == b.conditions }) {
		c.first, c.since, c.led, c.needless = all, now, now, 0
	}
	var leader serverState
	for _, s := range all {
		if s.term > leader.term {
			leader = s
		}
	}
	if leader.term == 0 {
		return
	}
	if leader.term > c.leader.term {
		if c.leader.term != 0 {
			c.changed(now, all[c.leader.id], leader)
		}
		c.leader, c.led = leader, now
	}
	if now < c.since+settles {
		return
	}
	c.checkLeader(now, leader, all)
	for _, s := range all {
		if s.up && s.full && now >= c.since+leavesWithin {
			if c.w.checked("G10 disk shown"); !s.warns {
				c.w.fail("G10", "the disk of server %d has been full for %v, and the server says that it has space", s.id, now-c.since)
			}
		}
		if !s.up && c.first[s.id].role == voter {
			c.checkVote(now, s, all)
		}
	}
}

// changed judges a change of leader.
func (c *placementChecker) changed(now time.Duration, from, to serverState) {
	moved := c.moved
	if from.latency > 0 || c.leader.latency > 0 {
		c.moved = now
	}
	switch {
	case now < c.since+settles || !from.up || from.limited:
	case from.latency <= 2*to.latency:
		// One is excused: when all disks slow down at once, a leader may be the first to notice.
		if c.needless++; c.needless > 1 || from.latency == 0 {
			c.w.fail("L5", "server %d leads in place of server %d, and its disk is no better: they take %v and %v longer", to.id, from.id, to.latency, from.latency)
		}
	case from.latency < neverStalls && moved != 0 && now < moved+movesApart:
		c.w.fail("L5", "leadership leaves the slow disk of server %d only %v after it left another one", from.id, now-moved)
	}
}

func (c *placementChecker) checkLeader(now time.Duration, leader serverState, all []serverState) {
	var voters, faster, roomier int
	for _, s := range all {
		if s.role != voter {
			continue
		}
		voters++
		if s.up && !s.limited {
			roomier++
			faster += int(b2u(leader.latency > 5*s.latency+50*time.Millisecond))
		}
	}
	lasted := now - max(c.since, c.led)
	switch {
	case leader.full && roomier > voters/2:
		if c.w.checked("L5 leader leaves"); lasted > leavesWithin {
			c.w.fail("L5", "server %d has led on a full disk for %v, and a majority has space", leader.id, lasted)
		}
	case faster > voters/2 && c.moved != 0:
		c.w.checked("L5 cooldown")
	case faster > voters/2:
		if c.w.checked("L5 leader leaves"); lasted > leavesWithin && leader.writes > c.first[leader.id].writes+leavesAfter {
			c.w.fail("L5", "server %d has led for %v on a disk that takes %v longer, and a majority is much faster", leader.id, lasted, leader.latency)
		}
	case leader.latency > 0:
		c.w.checked("L5 leader stays")
	}
}

// checkVote judges the role of a server that was a voter when the period began, and is down.
func (c *placementChecker) checkVote(now time.Duration, down serverState, all []serverState) {
	spare := slices.IndexFunc(all, func(s serverState) bool { return s.role == learner && s.up && !s.limited && s.latency == 0 })
	switch lasted := now - max(c.since, c.led); {
	case down.role == outsider:
		c.w.fail("L5", "server %d is no member any more, and nobody has asked for that", down.id)
	case down.role == learner:
		if c.w.checked("L5 spare"); now < down.downSince+restartTakes {
			c.w.fail("L5", "server %d has lost its vote after only %v", down.id, now-down.downSince)
		}
	case spare >= 0 && lasted > spareWithin:
		c.w.fail("L5", "server %d has been down for %v and is still a voter, and server %d is a spare", down.id, lasted, spare)
	}
}

// watchPlacement shows the checker the servers again and again, as long as faults strike.
func (w *World) watchPlacement() {
	cfg := &w.plan.Config
	if w.healed || len(w.servers) == 1 || cfg.DiskSlow > 0 || cfg.ClocksBeyondRho || !reliable(cfg.Peers) ||
		cfg.Geography.Bandwidth == plan.ThinLink {
		return
	}
	all := make([]serverState, len(w.servers))
	for i, s := range w.servers {
		all[i] = serverState{id: i, writes: s.disks.writes, downSince: s.downSince, conditions: conditions{
			life: s.life, up: s.up, latency: s.disks.latency(), limited: s.disk.Limited(), full: s.disk.Free() < int64(cfg.ReserveBytes),
		}}
		switch {
		case !cfg.Grows || w.members.votes(s.member()):
			all[i].role = voter
		case w.members.belongs(s.member()):
			all[i].role = learner
		}
		if s.up {
			all[i].warns = s.node.Disk().Level != replica.DiskOK
			all[i].term = s.node.Term() * b2u(s.node.Leading())
		}
	}
	w.placement.look(w.sim.Now(), all)
	w.sim.After(lookEvery, w.watchPlacement)
}

// reliable says whether a network delivers every message in time.
func reliable(f netsim.Faults) bool {
	return f.DropPPM+f.SlowPPM+f.ResetPPM+f.DialFailPPM == 0
}
