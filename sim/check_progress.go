package sim

import (
	"slices"
	"time"

	dlmv1 "dlm/api/dlm/v1"
	"dlm/sim/plan"
)

// progressChecker judges the plans whose only faults let heartbeats through (Config.Impaired):
//
//	grants     clients get locks whenever a quorum could commit
//	circles    while the faults stay the same, leadership does not visit every member
//	lag        a member that cannot write is soon neither healthy nor ready; the others are both
type progressChecker struct {
	w *World

	grants  int           // how many the clients were told of
	granted time.Duration // when that number last grew

	leader  *server // the last one that was elected
	changes int     // of leader since a fault began or ended
	changed time.Duration
}

const (
	// grantWithin covers a stall, an election, a client's search and its pause between two locks.
	grantWithin = 6 * time.Second
	// A member whose disk hangs is unhealthy after lagShown, and unready after unreadyShown.
	lagShown     = 3 * time.Second
	unreadyShown = lagShown + 6500*time.Millisecond
)

// struck notes a fault, and its end.
func (c *progressChecker) struck(f *plan.Fault) {
	reset := func() { c.changes, c.changed = 0, c.w.sim.Now() }
	if c.w.plan.Config.Impaired {
		reset()
		c.w.sim.After(f.For, reset)
	}
}

// look runs every lookEvery, as long as faults strike.
func (c *progressChecker) look() {
	if !c.w.plan.Config.Impaired {
		return
	}
	c.checkGrants()
	c.checkCircles()
	if leader := c.w.leader(); leader != nil {
		c.checkLag(leader)
	}
}

func (c *progressChecker) checkGrants() {
	w, now := c.w, c.w.sim.Now()
	if len(w.tokens) > c.grants {
		c.grants, c.granted = len(w.tokens), now
	}
	for set, since := range w.leading.whole {
		if since == 0 {
			continue
		}
		w.checked("L5 grants")
		if now-max(since, c.granted) > grantWithin+20*w.geography.Longest() {
			w.fail("L5", "no lock was granted for %v, and a quorum (set %b) has been able to commit for %v", now-c.granted, set, now-since)
		}
	}
}

func (s *server) believesItLeads() bool { return s.up && s.node.Leader() == s.member() }

func (c *progressChecker) checkCircles() {
	w := c.w
	if c.leader != nil && c.leader.believesItLeads() {
		return
	}
	elected := slices.IndexFunc(w.servers, (*server).believesItLeads)
	if elected < 0 {
		return
	}
	c.leader = w.servers[elected]
	c.changes++
	w.checked("L5 circles")
	if c.changes >= len(w.servers) {
		w.fail("L5", "leadership has moved %d times in %v, and the faults are still the same", c.changes, w.sim.Now()-c.changed)
	}
}

func (c *progressChecker) checkLag(leader *server) {
	w, now := c.w, c.w.sim.Now()
	slack := 4 * w.geography.Longest()
	settled := now > c.changed+lagShown+slack
	faultless := !slices.ContainsFunc(w.plan.Faults, func(f plan.Fault) bool { return f.At <= now && now < f.At+f.For })
	members := leader.node.Group()
	for _, s := range w.servers {
		i := slices.IndexFunc(members, func(m *dlmv1.MemberInfo) bool { return m.GetMember().GetId() == s.member() })
		healthy := members[i].GetWorks()
		switch {
		case s == leader || !s.up || !settled:
		case faultless:
			w.checked("L5 healthy")
			if !healthy || !s.node.Ready() {
				w.fail("L5", "nothing is wrong with server %d, but healthy is %v and ready is %v", s.id, healthy, s.node.Ready())
			}
		case s.stuck > now && s.stuckAt > c.changed && w.group.Durable[s.id] < leader.node.Applied():
			missing := w.madeAt(w.group.Durable[s.id] + 1) // the write that hangs may have no entry
			c.checkHung(s, healthy, now-max(s.stuckAt, missing)-slack)
		}
	}
}

// checkHung judges a follower that has been unable to write an entry for some time.
func (c *progressChecker) checkHung(s *server, healthy bool, length time.Duration) {
	c.w.checked("L5 lag")
	if healthy && length > lagShown {
		c.w.fail("L5", "the disk of server %d has hung for %v, and the leader considers it healthy", s.id, length)
	}
	if s.node.Ready() && length > unreadyShown {
		c.w.fail("L5", "the disk of server %d has hung for %v, and it says that it is ready", s.id, length)
	}
}
