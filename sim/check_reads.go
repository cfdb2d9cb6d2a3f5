package sim

// checkSoleVoterReads requires that a leader that is the only voter leaves no read waiting for a
// quorum (L1). The end of a run cannot show such a read: the removed servers have rejoined by then,
// and their heartbeats release it.
func (s *server) checkSoleVoterReads() {
	conf := s.node.Members()
	if !s.node.Leading() || len(conf.GetVoters()) != 1 || len(conf.GetVotersOutgoing()) > 0 {
		return
	}
	s.w.checked("L1 sole voter")
	if s.node.ReadsWait() {
		s.w.fail("L1", "server %d is the only voter, and a read waits for other members to confirm its leadership", s.id)
	}
}
