package jobend

import "slices"

// This file decides which processes belong to the job. A session is a Unix session here, and doc.go
// defines the phases and what a daemon is.

// table is a list of processes with an index.
type table struct {
	processes []Process
	byPID     map[int]Process
	byGroup   map[int][]Process
}

func newTable(processes []Process) table {
	t := table{processes: processes, byPID: map[int]Process{}, byGroup: map[int][]Process{}}
	for _, p := range processes {
		t.byPID[p.PID] = p
		t.byGroup[p.Group] = append(t.byGroup[p.Group], p)
	}
	return t
}

func (t table) group(id int) []Process { return t.byGroup[id] }

func (t table) filter(keep func(Process) bool) []Process {
	return slices.DeleteFunc(slices.Clone(t.processes), func(p Process) bool { return !keep(p) })
}

// hasAncestor reports whether one of p's ancestors in the table matches.
func (t table) hasAncestor(p Process, matches func(Process) bool) bool {
	for range len(t.processes) { // a table is not read at one instant, so it could have a cycle
		parent, ok := t.byPID[p.Parent]
		if !ok || matches(parent) {
			return ok
		}
		p = parent
	}
	return false
}

func some(processes []Process, is func(Process) bool) bool { return slices.ContainsFunc(processes, is) }

func all(processes []Process, is func(Process) bool) bool {
	return !some(processes, func(p Process) bool { return !is(p) })
}

// members remembers which processes and groups belong to the job. Later process tables may no longer
// show that, because parents exit.
type members struct {
	nested   map[ID]bool  // the commands of nested `dlm lock`s of the same lock
	attached map[ID]int   // their descendants, each with the session that it must stay in to count
	groups   map[int]bool // the process groups that a member of the job leads or has led
	helpers  map[int]bool // the process groups in which a helper has been seen
	steps    map[int]bool // whether a session is that of a runner's step; see findStepSessions
}

func (s *members) isNested(p Process) bool { return s.nested[p.ID] }

func (s *members) belongsToNested(p Process) bool {
	session, attached := s.attached[p.ID]
	return s.nested[p.ID] || attached && session == p.Session
}

func (s *members) update(t table, inScope func(Process) bool) {
	for _, p := range t.processes {
		attaches := func(q Process) bool {
			throughSu := q.SuSession != 0 && q.SuSession == p.Session && !p.Foreign
			return (q.Session == p.Session || throughSu) && s.belongsToNested(q)
		}
		if len(s.nested) > 0 && t.hasAncestor(p, attaches) {
			s.attached[p.ID] = p.Session
		}
	}
	for _, p := range t.processes {
		if p.PID == p.Group && inScope(p) {
			s.groups[p.Group] = true
		}
		if p.Helper != NoHelper {
			s.helpers[p.Group] = true
		}
	}
}

// inSession reports whether p is in one of the job's sessions, and so is not a daemon. The command may
// have made a session of its own.
func (m *Machine) inSession(p Process) bool {
	if m.isIdleHelper(p) {
		return false
	}
	isCommands := m.command != 0 && p.Session == m.command
	return p.Session == m.cfg.Session || isCommands || m.members.steps[p.Session] || m.su.has(p)
}

// inScope reports whether a process is one that the current phase has to stop, or to wait for.
func (m *Machine) inScope(p Process) bool {
	switch {
	case p.Helper == Holder: // it ends with its own owner, and must protect that until then
		return false
	case m.phase == lost:
		return !m.cfg.SpareDaemons || m.inSession(p) || m.members.belongsToNested(p)
	case m.phase == cancelled:
		return m.inSession(p) && !m.cfg.LeaveRunning || m.members.belongsToNested(p)
	}
	return m.inSession(p) && !m.cfg.LeaveRunning
}

// ownsGroup reports whether all processes of p's group are descendants of the command, even those that
// the table misses. That is false if p has joined an outside group, such as that of dlm's caller.
func (m *Machine) ownsGroup(p Process) bool {
	if p.Group == m.cfg.Owner.Group {
		return false
	}
	createdByDaemon := p.Session != m.cfg.Session && !m.members.belongsToNested(p)
	return p.Group == m.cfg.Group || p.Group == p.PID || m.members.groups[p.Group] || createdByDaemon
}
