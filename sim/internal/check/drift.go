package check

import (
	"time"

	"dlm/sim/internal/observe"
)

// watchDriftBound requires that a leader sends leases only on connections that it has told the current
// drift bound, at the latest in the same step (G2).
func watchDriftBound(s *Suite) {
	type lease struct{ conn, driftPPM uint64 }
	var sent []lease            // in this step
	told := map[uint64]uint64{} // by connection
	s.On.HelloSent.Subscribe(func(h observe.ServerHello) { told[h.On.ID] = h.GetDriftPpm() })
	s.On.AnswerSent.Subscribe(func(a observe.ServerAnswer) {
		if a.GetSessionDeadline() != 0 && a.Server.Node().Leading() {
			sent = append(sent, lease{a.On.ID, a.Server.Table().Limits().GetDriftPpm()})
		}
	})
	s.On.StepEnded.Subscribe(func(time.Duration) {
		for _, l := range sent {
			if l.driftPPM != s.Config.DriftPPM {
				s.Checked("G2 raised drift bound")
			}
			if told[l.conn] != l.driftPPM {
				s.Fail("G2", "a client gets a lease, and knows a drift bound of %d instead of %d", told[l.conn], l.driftPPM)
			}
		}
		sent = sent[:0]
	})
}
