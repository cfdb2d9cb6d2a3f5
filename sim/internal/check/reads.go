package check

import "dlm/sim/internal/observe"

// watchSoleVoterReads requires that a leader that is the only voter leaves no read waiting for a
// quorum (L1). The end of a run cannot show such a read: the removed servers have rejoined by then,
// and their heartbeats release it.
func watchSoleVoterReads(s *Suite) {
	s.On.ServerDecided.Subscribe(func(server observe.Server) {
		node := server.Node()
		conf := node.Members()
		if !node.Leading() || len(conf.GetVoters()) != 1 || len(conf.GetVotersOutgoing()) > 0 {
			return
		}
		s.Checked("L1 sole voter")
		if node.ReadsWait() {
			s.Fail("L1", "server %d is the only voter, and a read waits for a quorum", server.ID())
		}
	})
}
