package check

import (
	"time"

	"dlm/sim/internal/observe"
	"dlm/sim/spec"
)

// settleTime lets the timeouts expire that the last fault has started.
const settleTime = time.Second

// ElectionChecker requires that a healed cluster holds no needless election (L5): the term rises only
// when a leader fails, and then by one. It also checks that large appends do not hold up the log.
//
// It begins once all servers have followed one leader for settleTime, and begins again after anything
// unannounced, such as a server that stops over old corruption.
type ElectionChecker struct {
	run          *Suite
	incarnations []uint64 // at the last poll

	agreedSince time.Duration  // all servers have followed one leader since then, or 0
	maxTerm     uint64         // the highest term that failures justify; 0 until the checker begins
	failed      observe.Server // the leader whose failure was announced, until it follows the next
	idleSince   time.Duration  // when the links were first idle under this leader, or 0
}

func watchElections(s *Suite) {
	c := &ElectionChecker{run: s, incarnations: make([]uint64, len(s.Servers))}
	s.Elections = c
	if len(s.Servers) > 1 {
		s.On.Rejoined.Subscribe(func(time.Duration) { c.poll() })
		s.On.LeaderWillFail.Subscribe(c.expectOne)
	}
}

// Active reports whether the cluster has settled, and nothing unannounced has happened since.
func (c *ElectionChecker) Active() bool { return c.maxTerm != 0 }

// Stable reports whether any election now would be needless.
func (c *ElectionChecker) Stable() bool { return c.Active() && c.failed == nil }

// reset allows any number of elections, until the cluster has settled again.
func (c *ElectionChecker) reset() { *c = ElectionChecker{run: c.run, incarnations: c.incarnations} }

func (c *ElectionChecker) expectOne(leader observe.Server) {
	if !c.Stable() {
		c.reset()
		return
	}
	c.maxTerm, c.failed, c.idleSince = leader.Node().Term()+1, leader, 0
}

func (c *ElectionChecker) poll() {
	run := c.run
	run.After(pollInterval, c.poll)
	for id, s := range run.Servers {
		if s.Incarnation() != c.incarnations[id] && s != c.failed {
			c.reset()
		}
		c.incarnations[id] = s.Incarnation()
	}
	if !c.Active() {
		c.awaitSettling()
		return
	}
	for id, s := range run.Servers {
		if !s.Up() || s.Node().Term() <= c.maxTerm {
			continue
		}
		if c.linksMaySeemTooThin() {
			c.reset()
			return
		}
		run.Fail("L5", "a needless election: server %d is in term %d, and failures account for term %d at most",
			id, s.Node().Term(), c.maxTerm)
	}
	switch {
	case c.failed == nil:
		run.Checked("L5 no election")
		c.checkCommits()
	case c.unanimous() && run.Leader().Node().Term() == c.maxTerm:
		run.Checked("L5 one election")
		c.failed = nil
	}
}

// linksMaySeemTooThin reports whether a leader can measure less than the least supported bandwidth.
// With a clock that runs twice as fast, it cannot tell a thin link from one that blocks its log.
func (c *ElectionChecker) linksMaySeemTooThin() bool {
	return c.run.Config.ClocksBeyondRho && c.run.Config.Geography.Bandwidth == spec.ThinLink
}

func (c *ElectionChecker) awaitSettling() {
	run := c.run
	switch now := run.Now(); {
	case now <= run.LastStraggler() || !c.unanimous() || run.MembershipGap() != "":
		c.agreedSince = 0
	case shortOfSpace(run.Leader()): // it has yet to measure the free space again
		c.agreedSince = 0
	case c.agreedSince == 0:
		c.agreedSince = now
	case now >= c.agreedSince+settleTime:
		c.maxTerm = run.Leader().Node().Term()
	}
}

// unanimous reports whether all servers are healthy and follow one leader.
func (c *ElectionChecker) unanimous() bool {
	leader := c.run.Leader()
	return leader != nil && !c.run.AnyServer(func(s observe.Server) bool {
		inSlowWrite := s.DiskState().LogWriteEnd > c.run.Now()+pollInterval
		if !s.Healthy() || s.Stopping() || inSlowWrite {
			return true
		}
		return s.Node().Leader() != leader.Member() || s.Node().Term() != leader.Node().Term()
	})
}

// checkCommits requires that an entry on a thin link waits for one large append at most, because
// renewals wait as long (L4).
func (c *ElectionChecker) checkCommits() {
	run := c.run
	leader := run.Leader()
	if run.Geography().Bandwidth != spec.ThinLink || leader == nil {
		return
	}
	if c.idleSince == 0 && run.LinksIdle() && run.AllCaughtUp() {
		c.idleSince = run.Now()
	}
	next, ok := run.oldestUnapplied(leader)
	if !ok || c.idleSince == 0 || next.At < c.idleSince {
		return
	}
	run.Checked("L4 thin link")
	limit := 2*spec.LargeAppend*time.Second/spec.ThinLink + 2*run.Geography().Longest()
	if waited := run.Now() - next.At; waited > limit {
		run.Fail("L4", "position %d has waited for a quorum for %v, behind large appends",
			leader.Node().Applied()+1, waited)
	}
}
