package check

import (
	"cmp"
	"math"
	"slices"
	"time"

	"dlm/sim/internal/observe"
	"dlm/sim/spec"
)

const (
	periodSettles = 2 * time.Second        // after this, what preceded a period has no effect
	leavesWithin  = 12 * time.Second       // a leader notices its bad disk and hands over,
	leavesAfter   = 15                     // if it has had this many writes to measure
	cooldown      = 20 * time.Second       // the least time between two moves away from slow disks
	stallLatency  = 300 * time.Millisecond // a disk this slow may count as stalled, which has no cooldown
	restartTakes  = 10 * time.Second       // a voter may be down for this long and keep its vote
	spareWithin   = 20 * time.Second       // after this, a healthy learner must have that vote
)

// placementChecker checks where leadership and votes go (L5), and that a full disk is noticed (G10):
//
//   - A leader whose disk is clearly worse than those of a majority hands over. No other is replaced.
//   - Leadership does not follow slow disks around.
//   - A learner takes the vote of a member that stays down, but not of one that restarts.
//
// It judges only periods in which the servers' conditions are constant and no other fault affects them.
type placementChecker struct {
	report         observe.Reporter
	disturbedUntil time.Duration

	since    time.Duration // when the period began
	first    []serverState // at that time
	needless int           // changes of leader in the period

	leader   serverState   // the last one that was seen
	ledSince time.Duration // within the period
	movedAt  time.Duration // when leadership last left a slow disk, or 0
}

// serverState is what the checker needs to know of a server.
type serverState struct {
	id int
	conditions
	role      role
	term      uint64 // in which it leads, or 0
	writes    int    // to its log so far
	warns     bool   // it reports that its disk is short of space
	downSince time.Duration
}

// conditions stay the same throughout a period.
type conditions struct {
	incarnation uint64
	up          bool
	latency     time.Duration
	limited     bool // its disk has a capacity
	full        bool // and less than the reserve is free
}

type role int

const (
	outsider role = iota
	learner
	voter
)

func watchPlacement(s *Suite) {
	cfg := s.Config
	lossy := cfg.Peers.DropPPM+cfg.Peers.SlowPPM+cfg.Peers.ResetPPM+cfg.Peers.DialFailPPM > 0
	noisy := lossy || cfg.DiskSlow > 0 || cfg.ClocksBeyondRho || cfg.Geography.Bandwidth == spec.ThinLink
	if noisy || len(s.Servers) == 1 {
		return
	}
	c := &placementChecker{report: s.Report}
	s.On.FaultInjected.Subscribe(func(f observe.Fault) {
		switch f.Disturbs {
		case observe.WhileItLasts:
			c.disturbedUntil = max(c.disturbedUntil, s.Now()+f.For+pollInterval)
		case observe.ForGood:
			c.disturbedUntil = math.MaxInt64
		}
	})
	s.pollDuringFaults(func() {
		all := make([]serverState, len(s.Servers))
		for i, server := range s.Servers {
			all[i] = s.stateOf(server)
		}
		c.poll(s.Now(), all)
	})
}

func (s *Suite) stateOf(server observe.Server) serverState {
	disk := server.DiskState()
	state := serverState{id: server.ID(), writes: disk.LogWrites, downSince: server.DownSince()}
	state.conditions = conditions{
		incarnation: server.Incarnation(), up: server.Up(),
		latency: disk.Latency, limited: disk.Limited, full: server.FreeBytes() < int64(s.Config.ReserveBytes),
	}
	switch {
	case !s.Config.Grows || s.Members.IsVoter(server.Member()):
		state.role = voter
	case s.Members.IsMember(server.Member()):
		state.role = learner
	}
	state.warns = shortOfSpace(server)
	if server.Up() && server.Node().Leading() {
		state.term = server.Node().Term()
	}
	return state
}

func (c *placementChecker) poll(now time.Duration, all []serverState) {
	sameConditions := func(a, b serverState) bool { return a.conditions == b.conditions }
	if now < c.disturbedUntil || !slices.EqualFunc(all, c.first, sameConditions) {
		c.first, c.since, c.ledSince, c.needless = all, now, now, 0
	}
	leader := slices.MaxFunc(all, func(a, b serverState) int { return cmp.Compare(a.term, b.term) })
	if leader.term == 0 {
		return
	}
	if leader.term > c.leader.term {
		if c.leader.term != 0 {
			c.checkChange(now, all[c.leader.id], leader)
		}
		c.leader, c.ledSince = leader, now
	}
	if now < c.since+periodSettles {
		return
	}
	c.checkLeader(now, leader, all)
	for _, s := range all {
		switch {
		case s.up && s.full && now >= c.since+leavesWithin:
			c.checkWarning(now, s)
		case !s.up && c.first[s.id].role == voter:
			c.checkVote(now, s, all)
		}
	}
}

func (c *placementChecker) checkWarning(now time.Duration, full serverState) {
	c.report.Checked("G10 disk shown")
	if !full.warns {
		c.report.Fail("G10", "the disk of server %d has been full for %v, and the server says that it has space",
			full.id, now-c.since)
	}
}

func (c *placementChecker) checkChange(now time.Duration, from, to serverState) {
	lastMove := c.movedAt
	if from.latency > 0 || c.leader.latency > 0 {
		c.movedAt = now
	}
	switch {
	case now < c.since+periodSettles || !from.up || from.limited:
	case from.latency <= 2*to.latency:
		// One change is excused: when all disks slow down at once, the leader may notice first.
		c.needless++
		if c.needless > 1 || from.latency == 0 {
			c.report.Fail("L5", "server %d leads in place of server %d, and its disk is no better: "+
				"they take %v and %v longer", to.id, from.id, to.latency, from.latency)
		}
	case from.latency < stallLatency && lastMove != 0 && now < lastMove+cooldown:
		c.report.Fail("L5", "leadership leaves the slow disk of server %d only %v after it left another one",
			from.id, now-lastMove)
	}
}

// votersAgree reports whether a predicate holds for a majority of the voters.
func votersAgree(all []serverState, holds func(serverState) bool) bool {
	balance := 0
	for _, s := range all {
		switch {
		case s.role != voter:
		case holds(s):
			balance++
		default:
			balance--
		}
	}
	return balance > 0
}

func (s serverState) hasSpace() bool { return s.up && !s.limited }

func (c *placementChecker) checkLeader(now time.Duration, leader serverState, all []serverState) {
	outclassed := votersAgree(all, func(s serverState) bool {
		return s.hasSpace() && leader.latency > 5*s.latency+50*time.Millisecond
	})
	switch led := now - c.ledSince; {
	case leader.full && votersAgree(all, serverState.hasSpace):
		c.report.Checked("L5 leader leaves")
		if led > leavesWithin {
			c.report.Fail("L5", "server %d has led on a full disk for %v, and a majority has space", leader.id, led)
		}
	case outclassed && c.movedAt != 0:
		c.report.Checked("L5 cooldown")
	case outclassed:
		c.report.Checked("L5 leader leaves")
		if led > leavesWithin && leader.writes > c.first[leader.id].writes+leavesAfter {
			c.report.Fail("L5", "server %d has led for %v on a disk that takes %v longer, "+
				"and a majority is much faster", leader.id, led, leader.latency)
		}
	case leader.latency > 0:
		c.report.Checked("L5 leader stays")
	}
}

// checkVote judges the role of a server that was a voter when the period began, and is down.
func (c *placementChecker) checkVote(now time.Duration, down serverState, all []serverState) {
	isSpare := func(s serverState) bool { return s.role == learner && s.hasSpace() && s.latency == 0 }
	switch spare := slices.IndexFunc(all, isSpare); {
	case down.role == outsider:
		c.report.Fail("L5", "server %d is no longer a member, and no operator has asked for that", down.id)
	case down.role == learner:
		c.report.Checked("L5 spare")
		if now < down.downSince+restartTakes {
			c.report.Fail("L5", "server %d has lost its vote after only %v", down.id, now-down.downSince)
		}
	case spare >= 0 && now-c.ledSince > spareWithin:
		c.report.Fail("L5", "server %d has been down for %v and is still a voter, and server %d is a spare",
			down.id, now-c.ledSince, spare)
	}
}
