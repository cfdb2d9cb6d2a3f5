package check

import (
	"time"

	"dlm/sim/internal/observe"
)

// watchDeadlines requires that a call ends by its deadline (L1), unless its process was just stalled.
func watchDeadlines(s *Suite) {
	s.On.CallEnded.Subscribe(func(r observe.Result) {
		s.Checked("L1")
		c := r.Call.Client
		if r.Call.Deadline <= 0 || s.Now() <= c.StalledUntil()+time.Second {
			return
		}
		if late := c.LocalTime() - r.Call.Deadline; late > 2*s.Config.GapMax+time.Millisecond {
			s.Fail("L1", "client %d: a call ends %v after its deadline", c.ID(), late)
		}
	})
}
