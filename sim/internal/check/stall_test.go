package check

import (
	"testing"
	"time"

	"dlm/sim/internal/observe"
	"dlm/sim/spec"
)

func TestSuiteRejectsWrongStalls(t *testing.T) {
	report := func(pending bool, stall time.Duration) func(*scene) {
		return func(s *scene) {
			leader := s.servers[0]
			if pending {
				s.cluster.proposals[leader.Applied()+1] = observe.Proposal{Term: 1}
			}
			s.On.ServerDecided.Publish(leader)
			s.On.StepEnded.Publish(s.Now())
			s.wait(stallAfter)
			leader.stall = stall
			s.On.ServerDecided.Publish(leader)
			s.On.StepEnded.Publish(s.Now())
		}
	}
	requireFailures(t, spec.Config{Servers: 3, Impaired: true}, []misdeed{
		{"unable to commit for 5s, but reports 0s", report(true, 0)},
		{"have waited for at most 0s", report(false, stallAfter)},
		{"does not list it as lagging", report(true, stallAfter)},
	})
}
