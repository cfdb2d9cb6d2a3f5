package jobend

import (
	"maps"
	"slices"
	"time"
)

// `su -c` and `runuser -c` run their child in a new Unix session, which would normally make it a daemon
// and no part of the job. This file tracks those sessions. Here, "su" means either program, a session is
// a Unix session, a step is a command that the job runs, and a table is one listing of the job's
// processes. dlm and its watchdog process each run a Machine.

// suSessions are the sessions that `su -c` and `runuser -c` have made for steps of the job. Such a
// session looks like a daemon's once its su has exited, and the signal that cancels the job also ends
// that su. So the machine looks for these sessions while the command runs, and remembers them.
type suSessions struct {
	byID map[int]*suSession
	// wrapper is the session of the su on the command line. It always belongs to the job, however that
	// su ends.
	wrapper int

	signalAt    time.Duration // of the last signal
	afterSignal bool          // no table has been observed since that signal

	reported map[ID]bool // the processes that Decision.UnderSu has listed
	missed   missedSu
}

// suState says whether a session stays in the job.
//
//	         its su exits, and seems            noticeTime passes
//	inJob ---- to have finished ----> detaching -----------------> forgotten: a daemon's
//	  ^                                   |
//	  +---------- outlastsItsSu ----------+
//
// A session without processes is forgotten in either state, unless its su still runs.
type suState int

const (
	inJob     suState = iota // its su runs, or the session outlasts it
	detaching                // its su seems to have finished, but a signal may yet be reported
)

// suSession is what the machine knows of one session.
type suSession struct {
	state    suState
	daemonAt time.Duration // while detaching: when it is forgotten

	firstSeen     time.Duration // when a table first showed it with its su, or never
	unreapedSince time.Duration // when a table first showed its su alive but its leader gone, or never

	// The remaining fields are evidence that its su has not finished by itself.

	// interrupted: a signal may have reached it.
	interrupted bool
	// cutOff: its su had no live child when the running job was last observed. A su that gets SIGTERM, as
	// from timeout(1), stops only its child, and waits 2 s before it reaps that child.
	cutOff bool
	// terminated: its su has certainly been terminated. A nested `dlm lock` counts as running while such
	// a session has processes.
	terminated bool
}

// isInJobAt reports whether the session is still part of the job at the given time.
func (s *suSession) isInJobAt(at time.Duration) bool { return s.state == inJob || at < s.daemonAt }

// missedSu is the state of guessMissedSu.
type missedSu struct {
	settled bool         // a table has shown su, or the guess has been made
	older   map[int]bool // the sessions of the running job's last table
	adopted map[int]bool // the sessions whose leader dlm has adopted
}

func newSuSessions() suSessions {
	return suSessions{byID: map[int]*suSession{}, reported: map[ID]bool{}, missed: missedSu{adopted: map[int]bool{}}}
}

// keep makes a session part of the job, and returns it.
func (s *suSessions) keep(id int) *suSession {
	if s.byID[id] == nil {
		s.byID[id] = &suSession{firstSeen: never, unreapedSince: never}
	}
	s.byID[id].state = inJob
	return s.byID[id]
}

func (s *suSessions) signaled(now time.Duration) { s.signalAt, s.afterSignal = now, true }

// succeeded clears cutOff after the command's success: su may have been just about to reap its child.
func (s *suSessions) succeeded() {
	for _, id := range sortedKeys(s.byID) {
		s.byID[id].cutOff = false
	}
}

// isBecomingDaemon reports whether p is in a session that is detaching.
func (s *suSessions) isBecomingDaemon(p Process) bool {
	return s.has(p) && s.byID[p.Session].state == detaching
}

// has reports whether p is in one of the sessions. It excludes other users' processes, for which a
// cancelled job could wait for ever.
func (s *suSessions) has(p Process) bool {
	_, known := s.byID[p.Session]
	return known && !p.Foreign
}

// FoundSuSession adds a session to the job. The caller uses it for the sessions that the Machine in the
// other process has reported in Decision.UnderSu.
func (m *Machine) FoundSuSession(session int) { m.su.keep(session).interrupted = true }

// Adopted reports that dlm has become the parent of a session's leader, which may have exited. A su
// that finishes by itself reaps its child, so the su of that session was terminated.
func (m *Machine) Adopted(leader int) {
	if session := m.su.byID[leader]; session != nil {
		session.terminated = true
	}
	if m.cfg.NamesSu && !m.su.missed.settled {
		m.su.missed.adopted[leader] = true
	}
}

// TerminatedSuSessions returns the sessions of the last table whose su has not finished by itself.
func (m *Machine) TerminatedSuSessions() []int {
	return slices.DeleteFunc(sortedKeys(m.su.byID), func(id int) bool { return !m.su.byID[id].terminated })
}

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
				hasSu[p.SuSession] = true
				m.su.keep(p.SuSession)
				if m.cfg.NamesSu && m.su.wrapper == 0 {
					m.su.wrapper = p.SuSession
				}
			}
		}
	}
	m.guessMissedSu(t, inUse)
	for _, id := range sortedKeys(m.su.byID) {
		session := m.su.byID[id]
		_, hasLeader := t.byPID[id]
		if m.su.afterSignal && session.isInJobAt(m.su.signalAt) {
			session.interrupted = true
		}
		switch {
		case hasSu[id]:
			m.observeLiveSu(now, session, hasLeader)
			session.terminated = session.terminated && inUse[id]
		case !inUse[id]:
			delete(m.su.byID, id) // its ID may be reused
		case id == m.su.wrapper, m.outlastsItsSu(now, session, hasLeader):
			session.state = inJob
		case session.state == inJob:
			session.state, session.daemonAt = detaching, now+noticeTime
		case now >= session.daemonAt:
			delete(m.su.byID, id) // a service, as after su -c 'nohup server &'
			maps.DeleteFunc(m.members.attached, func(_ ID, in int) bool { return in == id })
		}
	}
	m.su.afterSignal = false
}

// observeLiveSu recognizes a terminated su by the child that it does not reap.
func (m *Machine) observeLiveSu(now time.Duration, session *suSession, hasLeader bool) {
	if m.phase == running {
		session.cutOff = !hasLeader
	}
	if session.firstSeen == never {
		session.firstSeen = now
	}
	if hasLeader && m.hasMissedSignal(now, session) {
		session.interrupted = false
	}
	switch {
	case hasLeader:
	case session.unreapedSince == never:
		session.unreapedSince = now
	case now >= session.unreapedSince+noticeTime:
		session.terminated = true
	}
}

// hasMissedSignal reports whether a running su has probably started after the last signal, and so has
// not received it. A shell's trap can start su before dlm learns of a signal to the group. If su did get
// the signal, Adopted reports that.
func (m *Machine) hasMissedSignal(now time.Duration, session *suSession) bool {
	if m.phase != running || m.forwards > 0 || m.terms.forwarded[m.cfg.Group] {
		return false // dlm reads the table before it sends a signal itself
	}
	isNew := session.firstSeen >= m.su.signalAt-noticeTime
	return isNew && now >= m.su.signalAt+noticeTime
}

// outlastsItsSu reports whether a step's session stays in the job although its su has exited.
func (m *Machine) outlastsItsSu(now time.Duration, session *suSession, hasLeader bool) bool {
	switch {
	case session.terminated:
		return true
	case !m.mayBeEnding():
		return false
	case session.interrupted, hasLeader:
		return true
	case m.phase == exited && session.cutOff:
		return true
	}
	return m.Killing(now) && session.state == inJob // the SIGKILL may have ended su
}

// guessMissedSu handles a command that ends before any table has shown the su of its command line. That
// happens because su exits at once if it gets two signals, as under timeout(1).
//
// A daemon that starts at the same moment looks like su's session. Stopping that daemon is better than
// running two jobs at once. After a success they can be told apart: su has reaped the leader of its
// session, whereas dlm has adopted the leader of most daemons' sessions.
func (m *Machine) guessMissedSu(t table, sessions map[int]bool) {
	_, commandRuns := t.byPID[m.command]
	showsSu := some(t.processes, func(p Process) bool { return p.ChildOfSu || p.SuSession != 0 })
	switch {
	case m.su.missed.settled, showsSu:
		m.su.missed.settled = true
	case m.phase == exited, m.phase == cancelled:
		m.su.missed.settled = true
		for _, p := range t.processes {
			isDaemon := m.su.missed.older[p.Session] || m.leftovers.succeeded && m.su.missed.adopted[p.Session]
			if m.mayBeLeftBySu(t, p) && !isDaemon {
				m.FoundSuSession(p.Session)
			}
		}
	case commandRuns && !m.mayBeEnding():
		m.su.missed.older = sessions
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
