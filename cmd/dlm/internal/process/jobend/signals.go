package jobend

import (
	"slices"
	"time"
)

// This file decides which processes get SIGTERM and SIGKILL, and when; doc.go states the rules. dlm and
// its watchdog process each run a Machine, and "the other Machine" is the one in the other process.

// Signal is SIGTERM, SIGKILL or SIGHUP for a process group or for one process.
type Signal struct {
	Kill, Hangup bool
	// Group is the group of the recipients. If PID is not 0, only that process gets the signal.
	Group, PID int
	// Termed are the known recipients of a SIGTERM. The caller passes them to the other Machine.
	Termed []ID
	// Forwarded: this SIGTERM is one that dlm has received. Unlike other SIGTERMs, it is sent again each
	// time that dlm receives one.
	Forwarded bool
}

// terms remembers which processes and groups have received SIGTERM from dlm or its watchdog.
type terms struct {
	processes map[ID]bool
	groups    map[int]bool
	// forwarded are the groups whose only SIGTERM is one that dlm has passed on.
	forwarded map[int]bool
	// own: this machine has terminated the command's group, and not merely forwarded a signal.
	own bool
	// hungUp are the interactive shells that have received SIGHUP.
	hungUp map[ID]bool
	// earlier are the processes that existed when the phase began. Later ones are assumed to be cleaning
	// up, and get no SIGTERM while their parent runs.
	earlier map[ID]bool
}

// Termed reports that the other Machine has sent SIGTERM to a process, as a member of a group.
func (m *Machine) Termed(group int, id ID) { m.terms.groups[group], m.terms.processes[id] = true, true }

// term returns the SIGTERMs for the job's processes in a group, unless a member of the group has already
// received one.
func (m *Machine) term(t table, group int) []Signal {
	members := t.group(group)
	if m.phase == lost && m.terms.forwarded[group] { // the group may have started more processes since then
		delete(m.terms.forwarded, group)
		return m.termEach(group, members)
	}
	had := m.terms.groups[group] || some(members, func(p Process) bool { return m.terms.processes[p.ID] })
	if had {
		m.recordTerm(group, members)
		return nil
	}
	m.terms.own = m.terms.own || group == m.cfg.Group
	if all(members, m.inScope) && some(members, m.ownsGroup) {
		return []Signal{{Group: group, Termed: m.recordTerm(group, members)}}
	}
	return m.termEach(group, members)
}

// termEach returns a signal for each of the job's processes among the members that has had none.
func (m *Machine) termEach(group int, members []Process) (each []Signal) {
	for _, p := range members {
		if m.inScope(p) && !m.terms.processes[p.ID] {
			each = append(each, Signal{Group: group, PID: p.PID, Termed: m.recordTerm(group, []Process{p})})
		}
	}
	return each
}

func (m *Machine) recordTerm(group int, members []Process) (ids []ID) {
	m.terms.groups[group] = true
	for _, p := range members {
		m.Termed(group, p.ID)
		ids = append(ids, p.ID)
	}
	return ids
}

// forwardTerms passes dlm's SIGTERMs on to the command's group, and to any group that the command has
// made for itself, as timeout(1) does. It forwards nothing once the machine is itself terminating the
// job.
func (m *Machine) forwardTerms(t table) (signals []Signal) {
	groups := []int{m.cfg.Group}
	if command, ok := t.byPID[m.command]; ok && command.Group == command.PID {
		groups = append(groups, command.Group)
	}
	for ; m.forwards > 0; m.forwards-- {
		for _, group := range groups {
			if !m.terms.own && m.phase != lost {
				m.terms.forwarded[group] = true
				signals = append(signals, m.forwardTo(group, t.group(group))...)
			}
		}
	}
	return signals
}

// forwardTo returns a forwarded SIGTERM for a group. It leaves out idle helpers, which other jobs may share.
func (m *Machine) forwardTo(group int, members []Process) (signals []Signal) {
	isShared := func(p Process) bool { return p.Helper == Idle && m.isIdleHelper(p) }
	if !some(members, isShared) {
		return []Signal{{Group: group, Termed: m.recordTerm(group, members), Forwarded: true}}
	}
	for _, p := range slices.DeleteFunc(slices.Clone(members), isShared) {
		signals = append(signals, Signal{Group: group, PID: p.PID, Termed: m.recordTerm(group, []Process{p}), Forwarded: true})
	}
	return signals
}

// dueTerms returns the SIGTERMs that are due in a cancellation or a loss.
func (m *Machine) dueTerms(now time.Duration, t table) (signals []Signal) {
	if m.terms.earlier == nil && len(t.processes) > 0 {
		m.terms.earlier = map[ID]bool{}
		for _, p := range t.processes {
			m.terms.earlier[p.ID] = true
		}
	}
	m.leaveToNestedDLMs(t)
	var groups []int
	for _, p := range t.filter(m.inScope) {
		groups = append(groups, p.Group)
	}
	slices.Sort(groups)
	for _, group := range slices.Compact(groups) {
		if m.terms.groups[group] || now >= m.termDue(t, group) {
			signals = append(signals, m.term(t, group)...)
		}
	}
	return signals
}

// leaveToNestedDLMs sends no SIGTERM to the jobs of nested `dlm lock`s of other locks, by recording that
// they have had one. Each such dlm gets SIGTERM, and then cancels its own job. That cancellation spares
// the nested job's daemons, so this machine still terminates those.
func (m *Machine) leaveToNestedDLMs(t table) {
	for _, watchdog := range t.filter(func(p Process) bool { return p.Watchdog }) {
		isItsDLM := func(p Process) bool { return p.PID == watchdog.Parent }
		for _, p := range t.processes {
			if p.Group == watchdog.Group || p.Session == watchdog.Session && t.hasAncestor(p, isItsDLM) {
				m.terms.processes[p.ID] = true
			}
		}
	}
}

// termDue returns when a group gets SIGTERM.
func (m *Machine) termDue(t table, group int) time.Duration {
	if m.isCommandsGroup(group) {
		return m.ownTermDue(t.group(group))
	}
	members := t.group(group)
	hasParent := func(p Process) bool {
		parent, ok := t.byPID[p.Parent]
		return ok && parent.Group != group && m.inScope(parent) && !m.awaitsHangup(parent)
	}
	switch {
	case some(members, m.su.isBecomingDaemon):
		return never
	case !some(members, hasParent):
		return m.orphanTermDue()
	case some(members, func(p Process) bool { return m.terms.earlier[p.ID] }):
		return m.halfway()
	}
	return never
}

// orphanTermDue returns when a group gets SIGTERM if none of its members has a parent in the rest of the
// job.
func (m *Machine) orphanTermDue() time.Duration {
	switch {
	case m.phase == lost:
		return m.began
	case m.dlmGotTerm && m.groupGotTerm: // the sender has probably reached all processes, as systemd does
		return m.halfway()
	}
	return min(m.began+noticeTime, m.halfway())
}

// ownTermDue returns when the command's own group gets SIGTERM.
func (m *Machine) ownTermDue(members []Process) time.Duration {
	ignoresSignals := func(p Process) bool { return m.others&^p.Ignored == 0 }
	switch {
	case m.phase == lost:
		return m.began
	case m.groupGotTerm:
		return never
	case !all(members, ignoresSignals): // some may still be handling the signal, such as a Ctrl-C
		return m.halfway()
	}
	return min(m.began+noticeTime, m.halfway())
}

// halfway is the end of the time in which parents may stop their children: half the time until SIGKILL. It
// is capped, because after dlm is killed, SIGKILL is due only near the end of the lease, which may be
// long.
func (m *Machine) halfway() time.Duration {
	return m.began + min(m.killAt-m.began, max(m.cfg.KillAfter, DefaultKillAfter))/2
}

// Killing reports whether the job's time is up.
func (m *Machine) Killing(now time.Duration) bool { return now >= m.killAt }

// Kill returns the SIGKILLs for a process. It is valid only once Killing reports true. The caller may
// use it as soon as it finds a process, because one that keeps forking and exiting can outrun a read of
// all processes.
func (m *Machine) Kill(p Process) []Signal {
	if !m.inScope(p) {
		return nil
	}
	one := Signal{Kill: true, Group: p.Group, PID: p.PID}
	mayShareGroup := m.members.belongsToNested(p) && !m.members.groups[p.Group]
	if p.Group == m.cfg.Group || !m.ownsGroup(p) || mayShareGroup || m.members.helpers[p.Group] {
		return []Signal{one}
	}
	return []Signal{{Kill: true, Group: p.Group}, one}
}
