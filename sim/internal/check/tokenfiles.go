package check

import "dlm/sim/internal/observe"

// watchTokenFiles requires in quiet plans that a change of token costs no hold, and no call its
// session (L4).
func watchTokenFiles(s *Suite) {
	if !s.Config.Quiet || !s.Config.TokenFiles {
		return
	}
	s.On.Notified.Subscribe(func(n observe.Notification) {
		if s.Healed() {
			return
		}
		s.Checked("L4 token files")
		lostSession := n.Kind == observe.SessionLost && !n.CausedBy(observe.Renamed)
		if lostSession || n.Kind == observe.LockLost {
			s.Fail("L4", "client %d has a loss in session %d, though it has had a token for it: %v",
				n.Client.ID(), n.Session, n.Err)
		}
	})
}
