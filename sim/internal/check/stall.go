package check

import (
	"time"

	"dlm/sim/internal/observe"
)

// stallAfter is the documented time after which a leader says that it cannot commit.
const stallAfter = 5 * time.Second

// stallChecker requires that a server reports a stall if, and only if, it is elected and its pending
// entries have made no progress for stallAfter on its own clock (L5). An entry is not visible while it
// waits behind another write to the log, so the checker keeps two bounds. A single server must also
// report any one write that takes so long, because all requests wait behind it.
type stallChecker struct {
	*Suite
	incarnation, applied uint64
	now                  time.Duration // the server's clock in its last step
	surely, possibly     period        // in which an entry has been pending
	writing              period        // in which a single server has waited for one write
	writes               int           // that had ended when that period began
}

// period measures how long a condition has held.
type period struct {
	holds bool
	since time.Duration
}

func (p *period) length(now time.Duration, holds bool) time.Duration {
	if !holds || !p.holds {
		*p = period{holds, now}
	}
	return now - p.since
}

func watchStalls(s *Suite) {
	byServer := make([]stallChecker, len(s.Servers))
	var stepped []observe.Server
	s.On.ServerDecided.Subscribe(func(server observe.Server) {
		c := &byServer[server.ID()]
		incarnation, applied := server.Incarnation(), server.Node().Applied()
		if c.Suite == nil || c.incarnation != incarnation || c.applied != applied {
			*c = stallChecker{Suite: s, incarnation: incarnation, applied: applied}
		}
		c.now = server.LocalTime()
		stepped = append(stepped, server)
	})
	s.On.StepEnded.Subscribe(func(time.Duration) { // by now the step's write to the log has begun
		for _, server := range stepped {
			if c := &byServer[server.ID()]; server.Up() && server.Incarnation() == c.incarnation {
				c.check(server)
			}
		}
		stepped = stepped[:0]
	})
}

func (c *stallChecker) check(s observe.Server) {
	node, disk, now := s.Node(), s.DiskState(), c.now
	elected := believesItLeads(s)
	_, proposed := c.oldestUnapplied(s)
	_, proposedByAny := c.Proposal(c.applied + 1) // a successor's proposal hides this server's
	mayBeHidden := proposedByAny || disk.WritingLog || disk.LogUnseen || disk.LogFull
	pending := proposed || !node.Leading()
	atLeast := max(c.surely.length(now, elected && pending), c.singleWrite(s))
	atMost := c.possibly.length(now, elected && (pending || mayBeHidden))

	reported := node.Stalled()
	switch {
	case atLeast >= stallAfter && reported < atLeast:
		c.Fail("L5", "server %d has been unable to commit for %v, but reports %v", s.ID(), atLeast, reported)
	case reported == 0:
	case reported < stallAfter || reported > atMost:
		c.Fail("L5", "server %d reports a stall of %v, but its entries have waited for at most %v", s.ID(), reported, atMost)
	default:
		c.Checked("L5 stall reported")
		if c.Config.Impaired { // other plans have disks that lose acknowledged entries
			c.checkLagging(s)
		}
	}
}

// singleWrite returns for how long a single server has been waiting for its current write to the log.
func (c *stallChecker) singleWrite(s observe.Server) time.Duration {
	disk := s.DiskState()
	if disk.LogWrites != c.writes {
		c.writing, c.writes = period{}, disk.LogWrites
	}
	return c.writing.length(c.now, len(c.Servers) == 1 && s.Node().Leading() && disk.WritingLog)
}

// checkLagging requires that a stalled leader names every voter whose disk lacks the next entry.
func (c *stallChecker) checkLagging(leader observe.Server) {
	for _, m := range leader.Node().Group() {
		id := observe.ServerOf(m.GetMember().GetId())
		if c.replication.Durable[id] <= c.applied && !m.GetLagging() {
			c.Fail("L5", "server %d lacks the pending entry, but the stalled leader does not list it as lagging", id)
		}
	}
}
