package jobend

import (
	"maps"
	"time"
)

// suSessions are the sessions that `su -c` and `runuser -c` have made for steps of the job. Only its
// su tells such a session from a daemon's, and the signal that cancels the job also ends that su. So the
// machine looks for them while the command runs, and remembers them.
type suSessions struct {
	// until is when each session becomes a daemon's. It is never while its su runs.
	until map[int]time.Duration
	// cutOff are those whose su was terminated, as by timeout(1). su then stops only its child, and waits
	// 2 s before it reaps that.
	cutOff   map[int]bool
	reported map[ID]bool

	// interrupted are those that a signal may have reached. They stay in the job, however their su ends.
	interrupted map[int]bool
	signalAt    time.Duration
	afterSignal bool // the next table is the first since then
	// terminated are those whose su has certainly not finished by itself. Nested steps wait for them, so
	// they are remembered for as long as they have processes.
	terminated map[int]bool
	// firstSeen is when a table first showed each with its su.
	firstSeen map[int]time.Duration
	// unreaped is since when su has left the dead leader of each unreaped.
	unreaped map[int]time.Duration

	// wrapper is the session of the su on the command line. It is the command's own, however that su ends.
	wrapper int

	// For guessMissedSu:
	settled bool         // there is nothing to guess
	older   map[int]bool // the sessions of the running job's last table
	adopted map[int]bool // the sessions whose leader dlm has adopted
}

func newSuSessions() suSessions {
	return suSessions{
		until: map[int]time.Duration{}, cutOff: map[int]bool{}, reported: map[ID]bool{},
		interrupted: map[int]bool{}, terminated: map[int]bool{},
		firstSeen: map[int]time.Duration{}, unreaped: map[int]time.Duration{}, adopted: map[int]bool{},
	}
}

func (s *suSessions) signaled(now time.Duration) { s.signalAt, s.afterSignal = now, true }

// isBecomingDaemon reports whether p's su seems to have finished, but a signal may yet be reported.
func (s suSessions) isBecomingDaemon(p Process) bool {
	return s.has(p) && s.until[p.Session] != never
}

func (s suSessions) forget(session int) {
	delete(s.until, session)
	delete(s.cutOff, session)
	delete(s.interrupted, session)
	delete(s.firstSeen, session)
	delete(s.unreaped, session)
}

// has excludes other users' processes, for which a cancelled job could wait for ever.
func (s suSessions) has(p Process) bool {
	_, known := s.until[p.Session]
	return known && !p.Foreign
}

// FoundSuSession reports the session of a process in the other Machine's Decision.UnderSu.
func (m *Machine) FoundSuSession(session int) {
	m.su.until[session] = never
	m.su.interrupted[session] = true
}

// Adopted reports that dlm has become the parent of a session's leader, which may have exited. A su
// that finishes by itself reaps its child.
func (m *Machine) Adopted(leader int) {
	if _, known := m.su.until[leader]; known {
		m.su.terminated[leader] = true
	}
	if m.cfg.NamesSu && !m.su.settled {
		m.su.adopted[leader] = true
	}
}

// TerminatedSuSessions returns the sessions of the last table whose su has not finished by itself.
func (m *Machine) TerminatedSuSessions() []int { return sortedKeys(m.su.terminated) }

// Observe shows the machine the processes of a running job. The caller does so from time to time, and
// at each Request.
func (m *Machine) Observe(now time.Duration, processes []Process) {
	m.observe(now, newTable(processes))
}

func (m *Machine) observe(now time.Duration, t table) {
	hasSu, inUse := map[int]bool{}, map[int]bool{}
	for before := -1; before < len(hasSu); { // one su may run under another
		before = len(hasSu)
		for _, p := range t.processes {
			inUse[p.Session] = true
			if p.SuSession != 0 && (m.inSession(p) || m.members.belongsToNested(p)) {
				hasSu[p.SuSession], m.su.until[p.SuSession] = true, never
				if m.cfg.NamesSu && m.su.wrapper == 0 {
					m.su.wrapper = p.SuSession
				}
			}
		}
	}
	m.guessMissedSu(t, inUse)
	for _, session := range sortedKeys(m.su.until) {
		until := m.su.until[session]
		_, hasLeader := t.byPID[session]
		if m.su.afterSignal && m.su.signalAt < until {
			m.su.interrupted[session] = true
		}
		switch {
		case hasSu[session]:
			m.observeLiveSu(now, session, hasLeader)
		case !inUse[session]:
			m.su.forget(session) // its number may be reused
		case m.outlastsItsSu(now, session, hasLeader):
			m.su.until[session] = never
		case now >= until:
			m.su.forget(session) // a service, as after su -c 'nohup server &'
			maps.DeleteFunc(m.members.attached, func(_ ID, in int) bool { return in == session })
		default:
			m.su.until[session] = min(until, now+noticeTime)
		}
	}
	m.su.afterSignal = false
	maps.DeleteFunc(m.su.terminated, func(session int, _ bool) bool { return !inUse[session] })
}

// observeLiveSu recognizes a terminated su by the child that it does not reap.
func (m *Machine) observeLiveSu(now time.Duration, session int, hasLeader bool) {
	if m.phase == running {
		m.su.cutOff[session] = !hasLeader
	}
	if _, seen := m.su.firstSeen[session]; !seen {
		m.su.firstSeen[session] = now
	}
	if hasLeader && m.hasMissedSignal(now, session) {
		delete(m.su.interrupted, session)
	}
	switch since, seen := m.su.unreaped[session]; {
	case hasLeader:
	case !seen:
		m.su.unreaped[session] = now
	case now >= since+noticeTime:
		m.su.terminated[session] = true
	}
}

// hasMissedSignal reports whether a su that is still at work has probably begun after the signal. A trap
// can start su before dlm learns of a signal to the group. If su did get it, Adopted will tell.
func (m *Machine) hasMissedSignal(now time.Duration, session int) bool {
	if m.phase != running || m.forwards > 0 || m.terms.forwarded[m.cfg.Group] {
		return false // dlm looks before it sends a signal itself
	}
	isNew := m.su.firstSeen[session] >= m.su.signalAt-noticeTime
	return isNew && now >= m.su.signalAt+noticeTime
}

// outlastsItsSu reports whether a session stays in the job although its su has exited.
func (m *Machine) outlastsItsSu(now time.Duration, session int, hasLeader bool) bool {
	switch {
	case session == m.su.wrapper, m.su.terminated[session]:
		return true
	case !m.mayBeEnding():
		return false
	case m.su.interrupted[session], hasLeader:
		return true
	case m.phase == exited && m.su.cutOff[session]:
		return true
	}
	return m.Killing(now) && m.su.until[session] == never // the SIGKILL may have ended su
}

// guessMissedSu handles a command that ends before any table has shown the su of its command line at
// work. su exits at once if it gets two signals, as under timeout(1). A daemon of that same moment looks
// like its session, but to stop that is better than to run two jobs at once. A su that succeeds has reaped
// its child, unlike the parent of most daemons.
func (m *Machine) guessMissedSu(t table, sessions map[int]bool) {
	_, commandRuns := t.byPID[m.command]
	showsSu := some(t.processes, func(p Process) bool { return p.ChildOfSu || p.SuSession != 0 })
	switch {
	case m.su.settled, showsSu:
		m.su.settled = true
	case m.phase == exited, m.phase == cancelled:
		m.su.settled = true
		for _, p := range t.processes {
			isDaemon := m.su.older[p.Session] || m.leftovers.succeeded && m.su.adopted[p.Session]
			if m.mayBeLeftBySu(t, p) && !isDaemon {
				m.FoundSuSession(p.Session)
			}
		}
	case commandRuns && !m.mayBeEnding():
		m.su.older = sessions
	}
}

func (m *Machine) mayBeEnding() bool { return m.phase != running || m.gotTerm || m.gotOther }

// UnderSu reports whether p belongs to the job through a session that su has made.
func (m *Machine) UnderSu(p Process) bool { return m.su.has(p) }

func (m *Machine) newUnderSu(t table) []Process {
	found := t.filter(func(p Process) bool { return m.su.has(p) && !m.su.reported[p.ID] })
	for _, p := range found {
		m.su.reported[p.ID] = true
	}
	return found
}

// mayBeLeftBySu reports whether p could be in the session of the command line's su. A short
// command ends before any table has shown that session.
func (m *Machine) mayBeLeftBySu(t table, p Process) bool {
	_, hasLeader := t.byPID[p.Session]
	return m.cfg.NamesSu && p.Group == p.Session && !hasLeader
}
