package check

import (
	"slices"
	"time"

	"dlm/sim/internal/model"
	"dlm/sim/internal/observe"
)

// How much cluster time a leader may fail to pass on to its successor.
const (
	lostInShutdown = 300 * time.Millisecond
	lostInCrash    = 6 * time.Second // it may die while it writes the next stamp
)

// timeChecker requires in quiet plans that a change of leader does not restart leases (L2). While
// sessions exist, a new leader resumes cluster time close to where the last one left it.
type timeChecker struct {
	*Suite
	term         uint64        // of the last leader, or 0
	stamp        uint64        // the cluster time at which it began
	since, until time.Duration // when it began, and when it was last seen leading or told to stop
	stopping     bool
}

func watchClusterTime(s *Suite) {
	if s.Config.Quiet {
		c := &timeChecker{Suite: s}
		s.On.ServerLeads.Subscribe(c.update)
		s.On.ServerExiting.Subscribe(func(e observe.Exit) { c.update(e.Server) })
	}
}

func (c *timeChecker) update(s observe.Server) {
	if !s.Up() || !s.Node().Leading() || s.Node().Term() < c.term {
		return
	}
	if term := s.Node().Term(); term > c.term {
		stamp := s.Table().Now()
		c.checkResumption(stamp)
		c.term, c.stamp, c.since, c.stopping = term, stamp, c.Now(), false
	}
	if !c.stopping {
		c.until, c.stopping = c.Now(), s.Stopping()
	}
}

// checkResumption judges the cluster time at which a leader begins. No clock is slower than true time.
func (c *timeChecker) checkResumption(stamp uint64) {
	if c.term == 0 || !slices.ContainsFunc(c.Log.Sessions, func(s *model.Session) bool { return !s.Ended }) {
		return
	}
	limit, name := lostInCrash, "L2 time after a crash"
	if c.stopping {
		limit, name = lostInShutdown, "L2 time after a stop"
	}
	c.Checked(name)
	if led, counted := c.until-c.since, time.Duration(stamp-c.stamp); led-counted > limit {
		c.Fail("L2", "the leader of term %d led for %v, but only %v of that counts against leases; "+
			"at most %v may be lost", c.term, led, counted, limit)
	}
}
