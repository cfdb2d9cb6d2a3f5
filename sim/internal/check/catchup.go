package check

import (
	"time"

	"dlm/sim/internal/observe"
)

// watchCatchUps requires in quiet plans that a download takes a few round trips, however many files it
// has (L5). The two seconds allow for a source that first needs a new snapshot.
func watchCatchUps(s *Suite) {
	if !s.Config.Quiet {
		return
	}
	roundTrip := 2 * s.Config.Peers.DelayMax
	limit := 20*roundTrip + 2*time.Second
	s.On.CaughtUp.Subscribe(func(c observe.CatchUp) {
		s.Checked("L5 catch-up")
		if c.Took > limit {
			s.Fail("L5", "server %d took %v to catch up, with round trips of %v; at most %v are allowed",
				c.Server.ID(), c.Took, roundTrip, limit)
		}
	})
}
