package jobend

import (
	"math"
	"time"
)

// This file has the state machine's inputs, phases and main step. doc.go explains the phases, and
// defines job, leftovers, daemon and watchdog. A table is one listing of the job's processes.

// ID identifies a process, even if the kernel reuses its PID.
type ID struct {
	PID     int
	Started uint64
}

// Process is a live descendant of the command, or the command itself. The job's own watchdog is never
// listed.
type Process struct {
	ID
	Parent, Group, Session int
	// Watchdog: it is the watchdog of a nested `dlm lock` of another lock.
	Watchdog bool
	// Helper is set for a well-known helper.
	Helper Helper
	// Ignored are the signals that it ignores.
	Ignored SignalSet
	// IgnoresStops: it ignores SIGTSTP and SIGTTOU, whose numbers depend on the system.
	IgnoresStops bool
	// Foreign: it belongs to another user, so signals do not reach it.
	Foreign bool
	// Stopped: a signal has suspended it.
	Stopped bool
	// ChildOfSu: its parent is su or runuser.
	ChildOfSu bool
	// SuSession is the Unix session that its child leads, if it is su or runuser. That child may have
	// exited.
	SuSession int
}

// SignalSet has the bit n-1 for the signal n, as the kernel's masks do.
type SignalSet uint32

// Config describes a job.
type Config struct {
	// Group is the process group that the command starts in, which the watchdog leads.
	Group, Session int
	// Owner is set if the hold is detached.
	Owner Owner
	// Span is a full lease: the TTL, or the hold limit if that is shorter.
	Span time.Duration
	// KillAfter is the time for processes to stop after a cancellation or a revocation.
	KillAfter time.Duration
	// KillAfterIsExplicit: the user has chosen KillAfter, so the job gets that time before a hold limit too.
	KillAfterIsExplicit bool
	// Linger is the time for leftovers after a success.
	Linger time.Duration
	// LeavesHelpers: the user has said that the leftovers are only helpers, so stopping them does not
	// make the job fail.
	LeavesHelpers bool
	// LeaveRunning spares all but nested commands, unless the lock is lost.
	LeaveRunning bool
	// SpareDaemons spares daemons even if the lock is lost.
	SpareDaemons bool
	// NamesSu: a word of the command line is su or runuser.
	NamesSu bool
}

type phase int

const (
	running phase = iota
	exited
	cancelled
	lost
)

// never is a deadline that does not come.
const never = time.Duration(math.MaxInt64)

// Machine follows one job. It is not safe for concurrent use.
type Machine struct {
	cfg     Config
	lease   lease
	command int // its PID, or 0 before it has started

	phase         phase
	began, killAt time.Duration // of that phase
	stillRenewed  bool          // LimitAhead is the only cause of the loss so far

	// The termination signals that dlm or the command's group has received:
	gotTerm, gotOther bool
	others            SignalSet // the signals other than SIGTERM that have set gotOther
	groupGotTerm      bool      // the group has got SIGTERM from a sender other than dlm
	dlmGotTerm        bool
	forwards          int // SIGTERMs that the next Step has to pass on

	commandExited bool
	survivors     []Process // the first table after the command's exit that was not empty

	leftovers leftovers
	members   members
	su        suSessions
	terms     terms
}

// New returns the machine for a job whose lease ends at the given time.
func New(cfg Config, leaseEnd time.Duration) *Machine {
	return &Machine{
		cfg: cfg, lease: lease{span: cfg.Span, end: leaseEnd, limitEnd: never}, killAt: never,
		members: members{nested: map[ID]bool{}, attached: map[ID]int{}, groups: map[int]bool{}, helpers: map[int]bool{}, steps: map[int]bool{}},
		su:      newSuSessions(),
		terms:   terms{processes: map[ID]bool{}, groups: map[int]bool{}, forwarded: map[int]bool{}, hungUp: map[ID]bool{}},
	}
}

// Started reports the command's process ID.
func (m *Machine) Started(pid int) { m.command = pid }

// FollowsLease reports whether renewals still move the deadlines.
func (m *Machine) FollowsLease() bool { return m.phase != lost || m.stillRenewed }

// Renewed reports a new end of the lease. It has no effect unless FollowsLease.
func (m *Machine) Renewed(end time.Duration) {
	if m.FollowsLease() {
		m.lease.end = end
	}
	if m.stillRenewed {
		m.killAt = m.lease.killAfterLoss(m.began, LimitAhead, m.cfg.KillAfter)
	}
}

// Limited reports when the hold limit expires.
func (m *Machine) Limited(end time.Duration) { m.lease.limitEnd = end }

// LeaseEnd returns the end of the lease as last reported while FollowsLease.
func (m *Machine) LeaseEnd() time.Duration { return m.lease.end }

// Expiring reports whether the lease or the hold limit is so near its end that the caller must call Lose,
// and with which cause.
func (m *Machine) Expiring(now time.Duration) (why Cause, due bool) {
	if now >= m.lease.deadlines().Term {
		return LeaseNear, m.phase != lost
	}
	return LimitAhead, m.phase != lost && now >= m.stopDue()
}

// stopDue returns when Expiring becomes true.
func (m *Machine) stopDue() time.Duration {
	return min(m.lease.deadlines().Term, m.lease.limitEnd-m.cfg.StopTime())
}

// Lose begins to stop the job, and returns when it gets SIGKILL. A further loss can only bring that
// forward.
func (m *Machine) Lose(now time.Duration, why Cause) (killAt time.Duration) {
	m.stillRenewed = why == LimitAhead && m.FollowsLease()
	m.TakeOver(now, m.lease.killAfterLoss(now, why, m.cfg.KillAfter))
	return m.killAt
}

// TakeOver begins to stop the job as after a loss, with SIGKILL at killAt. The watchdog calls it instead
// of Lose, because dlm has already computed that deadline.
func (m *Machine) TakeOver(now, killAt time.Duration) {
	if m.phase == lost {
		m.killAt = min(m.killAt, killAt)
		return
	}
	m.su.signaled(now)
	m.begin(lost, now, killAt)
}

func (m *Machine) begin(p phase, now, killAt time.Duration) {
	m.phase, m.began, m.killAt = p, now, killAt
	m.terms.earlier = nil
}

// Request is a signal that asks a job to end.
type Request struct {
	// Term: it is SIGTERM. The others are SIGHUP, SIGINT and SIGQUIT, which a command may well survive.
	Term bool
	// InGroup: the command's group has received it. Otherwise only dlm has.
	InGroup bool
	// Signal contains only that signal.
	Signal SignalSet
}

// Signaled reports a Request. While the command runs, the signal only decides whether the command's exit
// will count as a cancellation.
func (m *Machine) Signaled(now time.Duration, r Request) {
	m.su.signaled(now)
	m.gotTerm = m.gotTerm || r.Term
	m.gotOther = m.gotOther || !r.Term
	m.groupGotTerm = m.groupGotTerm || r.Term && r.InGroup
	m.dlmGotTerm = m.dlmGotTerm || r.Term && !r.InGroup
	if !r.Term {
		m.others |= r.Signal
	}
	if m.phase == exited {
		m.leftovers.interrupt(now - m.began)
		m.cancel(now)
	}
}

// ForwardTerm asks for dlm's own SIGTERM to be passed on to the command.
func (m *Machine) ForwardTerm() {
	m.forwards++
	m.su.afterSignal = true
}

// Exit is how the command has ended.
type Exit int

// The kinds of exit.
const (
	Success Exit = iota
	Failure      // any other exit code, or a crash
	Unknown      // a detached hold has ended, and its job may have succeeded or not
	Stopped      // by SIGHUP, SIGINT, SIGQUIT, SIGTERM or SIGKILL
)

// Exited reports the end of the command.
func (m *Machine) Exited(now time.Duration, how Exit) {
	m.commandExited = true
	isCancellation := how == Stopped || m.gotTerm || how == Failure && m.gotOther
	if isCancellation && !m.mayBeEnding() {
		m.su.signaled(now) // the signal may have reached only the command
	}
	switch {
	case m.phase == lost:
	case isCancellation:
		m.cancel(now)
	default:
		m.gotOther, m.others = false, 0 // the command has handled it
		m.begin(exited, now, never)
		m.leftovers = newLeftovers(m.cfg, how)
		if m.leftovers.succeeded {
			m.su.succeeded()
		}
	}
}

func (m *Machine) cancel(now time.Duration) {
	m.begin(cancelled, now, now+min(m.cfg.KillAfter, never/2))
}

// Entered reports that a process now runs under the lock as a nested `dlm lock`.
func (m *Machine) Entered(id ID) { m.members.nested[id] = true }

// Decision is the result of a Step.
type Decision struct {
	Signals []Signal
	// Release: no process of the job is in the table.
	Release bool
	// Wake is when the next Step is due.
	Wake time.Duration
	// Awaited are the leftovers of a success, when it is time to name them to the user.
	Awaited []Process
	// Cancelled are the leftovers whose time is up.
	Cancelled []Process
	// Overdue are the processes that now get SIGKILL.
	Overdue []Process
	// UnderSu are the processes newly found in Unix sessions that su has made (see su.go). The caller
	// passes them from dlm's Machine to the watchdog's, or vice versa, which could not recognize them
	// once su has exited.
	UnderSu []Process
}

// NeedsTable reports whether the next Step looks at processes.
func (m *Machine) NeedsTable() bool { return m.phase != running || m.forwards > 0 }

// Lost reports whether the job has lost its lock.
func (m *Machine) Lost() bool { return m.phase == lost }

// Cancelled reports whether the command's exit counts as a cancellation.
func (m *Machine) Cancelled() bool { return m.phase == cancelled }

// Survivors returns processes that have outlived the command, including those that are no part of the job.
func (m *Machine) Survivors() []Process { return m.survivors }

// Step decides what to do about the job's processes. The caller sends the signals in order.
func (m *Machine) Step(now time.Duration, processes []Process) Decision {
	t := newTable(processes)
	d := Decision{Wake: m.wake(now)}
	if !m.NeedsTable() {
		return d
	}
	m.findStepSessions(t)
	m.members.update(t, m.inScope)
	m.observe(now, t)
	d.UnderSu = m.newUnderSu(t)
	d.Signals = m.forwardTerms(t)
	if m.phase == running {
		return d
	}
	if m.commandExited && len(m.survivors) == 0 {
		m.survivors = t.filter(func(p Process) bool { return p.Helper != Holder })
	}
	job := t.filter(m.inScope)
	switch {
	case m.hasEnded(now, t, job):
		d.Release = true
	case now >= m.killAt:
		d.Overdue = job
		for _, p := range job {
			d.Signals = append(d.Signals, m.Kill(p)...)
		}
	case m.phase == exited:
		m.awaitLeftovers(now, job, &d)
	default:
		d.Signals = append(d.Signals, m.dueTerms(now, m.termable(t))...)
		d.Signals = append(d.Signals, m.dueHangups(job)...)
	}
	return d
}

// Stalled replaces Step while the caller is blocked reading the processes. known are the processes that
// the caller is sure still exist. Stalled sends signals only after a loss: in the other phases the job
// keeps its lock, so nothing is urgent.
func (m *Machine) Stalled(now time.Duration, known []Process) Decision {
	d := Decision{Wake: m.wake(now)}
	switch {
	case m.phase != lost:
	case m.Killing(now):
		for _, p := range known {
			d.Signals = append(d.Signals, m.Kill(p)...)
		}
	case now >= m.halfway() && !m.terms.groups[m.cfg.Group]:
		members := newTable(known).group(m.cfg.Group)
		d.Signals = []Signal{{Group: m.cfg.Group, Termed: m.recordTerm(m.cfg.Group, members)}}
	}
	return d
}

// How often the processes are looked at while the job ends: often at first, and then less.
const (
	quickPoll = 20 * time.Millisecond
	slowPoll  = 250 * time.Millisecond
)

func (m *Machine) wake(now time.Duration) time.Duration {
	at := m.stopDue()
	if m.phase == lost {
		at = never
	}
	if m.phase == running {
		return at
	}
	if now < m.killAt {
		at = min(at, m.killAt)
	}
	if due := m.began + m.leftovers.allowed; m.phase == exited && now < due {
		at = min(at, due)
	}
	if now < m.began+settleTime {
		return min(at, now+quickPoll)
	}
	return min(at, now+slowPoll)
}

// noticeTime is how long the report of a signal to the command's group may lag behind its effects.
const noticeTime = 250 * time.Millisecond

func (m *Machine) hasEnded(now time.Duration, t table, job []Process) bool {
	if m.phase == lost && now >= max(m.lease.end, m.killAt) {
		// Another user's daemons may never exit, and the lease has ended, so waiting for them would not
		// keep the next holder out.
		return all(job, func(p Process) bool { return p.Foreign && p.Group != m.cfg.Group })
	}
	return len(job) == 0 && !some(t.processes, m.members.isNested)
}
