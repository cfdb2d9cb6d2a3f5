package jobend

// An interactive shell ignores SIGTERM, and stops none of its jobs. After a loss it would accept
// commands until SIGKILL. SIGHUP ends it, but it passes that signal on, which would cut its jobs' cleanup
// short. So those jobs get SIGTERM at once, and the shell gets SIGHUP when they have ended.

// IsInteractiveShell reports whether p controls jobs at a terminal.
func (p Process) IsInteractiveShell() bool { return p.Group == p.PID && p.IgnoresStops }

// awaitsHangup reports whether p is an interactive shell that SIGHUP has yet to end. Daemons often ignore
// the same signals, and are excluded.
func (m *Machine) awaitsHangup(p Process) bool {
	if m.phase != lost || m.cfg.Owner.Runner {
		return false
	}
	return p.IsInteractiveShell() && m.inSession(p) && !m.terms.hungUp[p.ID]
}

// dueHangups returns a SIGHUP for each such shell whose jobs from before the loss have ended. It waits
// for no later job, because a loop starts one after the other.
func (m *Machine) dueHangups(job []Process) (signals []Signal) {
	for _, shell := range job {
		isCleaningUp := func(p Process) bool { return p.Parent == shell.PID && m.terms.earlier[p.ID] }
		if m.awaitsHangup(shell) && !some(job, isCleaningUp) {
			m.terms.hungUp[shell.ID] = true
			signals = append(signals, Signal{Hangup: true, Group: shell.Group, PID: shell.PID})
		}
	}
	return signals
}
