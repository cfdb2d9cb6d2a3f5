package jobend

// With `dlm lock --detach`, dlm starts no command. The owner takes its place: a process that already runs,
// and whose later children make up the job. dlm runs in the owner's process group and session. That group
// also has processes from before the grant, so it never gets a signal as a whole.

// Owner is the process for which a detached dlm holds its locks. The zero value stands for a usual job.
type Owner struct {
	ID
	Group int
	// Runner: it is a CI system's runner, whose children are the steps of one build.
	Runner bool
	// SessionPerStep: that runner starts each step in a Unix session of its own, as act does.
	SessionPerStep bool
}

// Exists reports whether the hold is detached.
func (o Owner) Exists() bool { return o.PID != 0 }

// isCommandsGroup reports whether the job's first process runs in this process group.
func (m *Machine) isCommandsGroup(group int) bool {
	return group == m.cfg.Group || group == m.cfg.Owner.Group
}

// findStepSessions adds the sessions of a runner's steps to the job. A step that has ended leaves a
// session without a leader, whereas setsid leaves its leader running.
func (m *Machine) findStepSessions(t table) {
	if !m.cfg.Owner.SessionPerStep {
		return
	}
	for _, p := range t.processes {
		leader, runs := t.byPID[p.Session]
		if _, known := m.members.steps[p.Session]; !known {
			m.members.steps[p.Session] = !runs || leader.Parent == m.cfg.Owner.PID
		}
	}
}

// termable returns the processes that may get SIGTERM.
//
// A runner gets none, so that it can fail its build in order. After a loss, only the running step gets
// one, or else the next. The steps that follow a failure clean up, and have the time until SIGKILL.
func (m *Machine) termable(t table) table {
	runner, runs := t.byPID[m.cfg.Owner.PID]
	if !runs || !m.cfg.Owner.Runner {
		return t
	}
	if m.terms.earlier != nil {
		return newTable(t.filter(func(p Process) bool { return m.terms.earlier[p.ID] }))
	}
	isStep := func(p Process) bool { return p.Parent == runner.PID && m.inScope(p) }
	if !some(t.processes, isStep) {
		return newTable(nil)
	}
	return newTable(t.filter(func(p Process) bool { return p.ID != runner.ID }))
}
