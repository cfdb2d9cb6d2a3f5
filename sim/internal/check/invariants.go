package check

import "dlm/sim/internal/observe"

// watchInvariants runs a lock table's own check whenever the table has changed.
func watchInvariants(s *Suite) {
	s.On.ServerAdvanced.Subscribe(func(server observe.Server) {
		err := server.Table().Check()
		if err == nil || s.Failed() {
			return
		}
		s.Fail("G1", "the state at position %d breaks an invariant: %v", server.Node().Applied(), err)
		if s.Failed() { // it has not if Report.Only excludes G1
			s.Failure.Invariant = true
		}
	})
}
