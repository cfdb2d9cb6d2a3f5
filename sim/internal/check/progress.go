package check

import (
	"slices"
	"time"

	dlmv1 "dlm/api/dlm/v1"
	"dlm/sim/internal/observe"
	"dlm/sim/spec"
)

const (
	// grantWithin covers a stall, an election, a client's search and its pause between two locks.
	grantWithin = 6 * time.Second
	// A member whose disk hangs must be shown as unhealthy, and later as unready.
	unhealthyWithin = 3 * time.Second
	unreadyWithin   = unhealthyWithin + 6500*time.Millisecond
)

// progressChecker checks L5 in the plans whose only faults let heartbeats through (Config.Impaired):
//
//   - Clients get locks whenever a quorum could commit.
//   - While the faults stay the same, leadership does not visit every member.
//   - A member that cannot write is soon neither healthy nor ready. The others are both.
type progressChecker struct {
	*Suite
	quorums *availabilityChecker

	granted   bool          // since the last poll
	grantedAt time.Duration // the last poll that followed a grant

	elected         observe.Server // the last one
	leaderChanges   int            // since faultsChangedAt
	faultsChangedAt time.Duration
}

func newProgressChecker(s *Suite, quorums *availabilityChecker) *progressChecker {
	c := &progressChecker{Suite: s, quorums: quorums}
	if s.Config.Impaired {
		s.On.Claimed.Subscribe(func(observe.Hold) { c.granted = true })
		s.On.FaultInjected.Subscribe(func(f observe.Fault) {
			c.faultsChanged()
			s.After(f.For, c.faultsChanged)
		})
	}
	return c
}

func (c *progressChecker) faultsChanged() { c.leaderChanges, c.faultsChangedAt = 0, c.Now() }

func (c *progressChecker) poll() {
	if !c.Config.Impaired {
		return
	}
	c.checkGrants()
	c.checkLeaderChanges()
	if leader := c.Leader(); leader != nil {
		c.checkHealth(leader)
	}
}

func (c *progressChecker) checkGrants() {
	now := c.Now()
	if c.granted {
		c.granted, c.grantedAt = false, now
	}
	for set, since := range c.quorums.workingSince {
		if since == 0 {
			continue
		}
		c.Checked("L5 grants")
		if now-max(since, c.grantedAt) > grantWithin+20*c.Geography().Longest() {
			c.Fail("L5", "no lock was granted for %v, and a quorum (set %b) has been able to commit for %v",
				now-c.grantedAt, set, now-since)
		}
	}
}

func believesItLeads(s observe.Server) bool { return s.Up() && s.Node().Leader() == s.Member() }

func (c *progressChecker) checkLeaderChanges() {
	if c.elected != nil && believesItLeads(c.elected) {
		return
	}
	i := slices.IndexFunc(c.Servers, believesItLeads)
	if i < 0 {
		return
	}
	c.elected = c.Servers[i]
	c.leaderChanges++
	c.Checked("L5 circles")
	if c.leaderChanges >= len(c.Servers) {
		c.Fail("L5", "leadership has moved %d times in %v, and the faults are still the same",
			c.leaderChanges, c.Now()-c.faultsChangedAt)
	}
}

func (c *progressChecker) checkHealth(leader observe.Server) {
	now, slack := c.Now(), 4*c.Geography().Longest()
	if now <= c.faultsChangedAt+unhealthyWithin+slack {
		return
	}
	faultless := !slices.ContainsFunc(c.Faults, func(f spec.Fault) bool { return f.At <= now && now < f.At+f.For })
	members := leader.Node().Group()
	for id, s := range c.Servers {
		i := slices.IndexFunc(members, func(m *dlmv1.MemberInfo) bool { return m.GetMember().GetId() == s.Member() })
		healthy, disk, durable := members[i].GetWorks(), s.DiskState(), c.replication.Durable[id]
		switch {
		case s == leader || !s.Up():
		case faultless:
			c.Checked("L5 healthy")
			if ready := s.Node().Ready(); !healthy || !ready {
				c.Fail("L5", "nothing is wrong with server %d, but healthy is %v and ready is %v", id, healthy, ready)
			}
		case disk.HungUntil > now && disk.HungSince > c.faultsChangedAt && durable < leader.Node().Applied():
			lagsSince := max(disk.HungSince, c.ProposedAt(durable+1)) // the write that hangs may have no entry
			c.checkHung(s, healthy, now-lagsSince-slack)
		}
	}
}

// checkHung judges a follower that has been unable to write an entry for some time.
func (c *progressChecker) checkHung(s observe.Server, healthy bool, length time.Duration) {
	c.Checked("L5 lag")
	if healthy && length > unhealthyWithin {
		c.Fail("L5", "the disk of server %d has hung for %v, and the leader considers it healthy", s.ID(), length)
	}
	if s.Node().Ready() && length > unreadyWithin {
		c.Fail("L5", "the disk of server %d has hung for %v, and it says that it is ready", s.ID(), length)
	}
}
