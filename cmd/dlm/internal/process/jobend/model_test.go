package jobend

import (
	"cmp"
	"fmt"
	"math"
	"slices"
	"time"

	"pgregory.net/rapid"
)

// The model's fixed process IDs. dlm and its caller share the group callerPID.
const (
	callerPID = iota + 10
	dlmPID
	watchdogPID
	commandPID
)

const tick = 10 * time.Millisecond

// The signals that ask a job to end.
const (
	sigHup  SignalSet = 1 << 0
	sigInt  SignalSet = 1 << 1
	sigQuit SignalSet = 1 << 2
	sigTerm SignalSet = 1 << 14
)

// proc is a descendant of the command, or the command itself.
type proc struct {
	Process
	// stopTime is how long it takes to exit after a signal that it does not ignore, or never.
	stopTime, exitAt time.Duration
	stopsWith        Exit // a handler may exit with any code
	nested           bool // it runs under a nested dlm of the same lock
	entered          bool // it is that dlm's command
	terms, hangups   int
	idleSince        time.Duration // when an interactive shell last had a child, or had no cause to end
}

// ending is a row of the manual's table.
type ending int

const (
	noEnding ending = iota
	normalExit
	cancellation
	loss
)

// world runs a machine for dlm, and later perhaps one for the watchdog, against model processes.
type world struct {
	t       *rapid.T
	cfg     Config
	m       *Machine
	now     time.Duration
	wake    time.Duration
	procs   []*proc
	lastPID int
	journal []func(*Machine) // what dlm leaves for the watchdog

	ending           ending
	endingAt, killAt time.Duration
	released         bool
	orphaned         bool // dlm was killed

	lastAtEnding   int // the newest process when the ending began
	lastBeforeTerm int // the newest process when a runner's job got its first SIGTERM

	received    SignalSet // by dlm or by the command's group
	dlmGotTerm  bool
	forwardedTo []int // the groups to which dlm has passed that SIGTERM on

	// After a normal exit:
	signaled  bool
	succeeded bool
	cancelAt  time.Duration // of the leftovers
	stopped   bool          // a process has had a signal
	want      Cut
}

func newWorld(t *rapid.T) *world {
	cfg := Config{
		Group: watchdogPID, Session: callerPID, Span: 30 * time.Second,
		KillAfter:     rapid.SampledFrom([]time.Duration{time.Second, 2 * time.Second, 15 * time.Second}).Draw(t, "kill-after"),
		Linger:        rapid.SampledFrom([]time.Duration{0, time.Second, 5 * time.Second, 20 * time.Second}).Draw(t, "linger"),
		LeavesHelpers: rapid.Bool().Draw(t, "leaves helpers"),
		LeaveRunning:  rapid.IntRange(0, 4).Draw(t, "leave-running") == 4,
		SpareDaemons:  rapid.Bool().Draw(t, "spare-daemons"),
	}
	first := Process{ID: ID{PID: dlmPID}, Group: watchdogPID, Session: callerPID}
	if kind := rapid.SampledFrom([]string{"command", "command", "script", "runner"}).Draw(t, "job"); kind != "command" {
		first.Group = rapid.SampledFrom([]int{callerPID, commandPID}).Draw(t, "the owner's group")
		cfg.Owner = Owner{ID: ID{commandPID, 1}, Group: first.Group, Runner: kind == "runner"}
	}
	w := &world{t: t, cfg: cfg, m: New(cfg, cfg.Span), now: time.Second, killAt: never, lastPID: commandPID - 1}
	w.fork(&proc{Process: first})
	w.m.Started(commandPID)
	w.record(func(m *Machine) { m.Started(commandPID) })
	return w
}

func (w *world) fatalf(format string, args ...any) {
	w.t.Helper()
	w.t.Fatalf("%v after ending %d: %s", w.now-w.endingAt, w.ending, fmt.Sprintf(format, args...))
}

func (w *world) find(pid int) *proc {
	if i := slices.IndexFunc(w.procs, func(p *proc) bool { return p.PID == pid }); i >= 0 {
		return w.procs[i]
	}
	return nil
}

func (w *world) fork(parent *proc) {
	w.lastPID++
	stopTimes := []time.Duration{0, 300 * time.Millisecond, 4 * time.Second, never}
	w.procs = append(w.procs, &proc{
		Process: Process{
			ID: ID{w.lastPID, 1}, Parent: parent.PID, Group: parent.Group, Session: parent.Session,
			Ignored: rapid.SampledFrom([]SignalSet{0, sigHup, sigInt | sigQuit}).Draw(w.t, "ignored"),
		},
		stopsWith: rapid.SampledFrom([]Exit{Stopped, Success, Failure}).Draw(w.t, "exit after a signal"),
		stopTime:  rapid.SampledFrom(stopTimes).Draw(w.t, "stop time"), exitAt: never, nested: parent.nested,
		idleSince: w.now,
	})
}

func (w *world) exit(p *proc, how Exit) {
	w.procs = slices.DeleteFunc(w.procs, func(q *proc) bool { return q == p })
	for _, child := range w.procs {
		if child.Parent == p.PID {
			child.Parent = dlmPID
		}
	}
	if p.PID != commandPID || w.ending == loss {
		return
	}
	w.m.Exited(w.now, how)
	cancels := w.exitCancels(how)
	if w.m.Cancelled() != cancels {
		w.fatalf("the exit %d after the signals %b counts as a cancellation: %t", how, w.received, !cancels)
	}
	if cancels {
		w.begin(cancellation, w.now+w.cfg.KillAfter)
		return
	}
	w.begin(normalExit, never)
	allowed := max(w.cfg.Linger, 500*time.Millisecond)
	if w.succeeded = how == Success; !w.succeeded {
		allowed = min(allowed, 2*time.Second)
	}
	w.cancelAt = w.now + allowed
}

// exitCancels is the rule for the command's exit. Only after SIGTERM is even a success a cancellation.
func (w *world) exitCancels(how Exit) bool {
	switch how {
	case Success:
		return w.received&sigTerm != 0
	case Failure:
		return w.received != 0
	}
	return true
}

func (w *world) drawExit() Exit {
	return rapid.SampledFrom([]Exit{Success, Success, Failure}).Draw(w.t, "exit")
}

// expireLeftovers does not wake the machine, which has to ask for that itself.
func (w *world) expireLeftovers() {
	if w.ending != normalExit || w.now < w.cancelAt || !slices.ContainsFunc(w.procs, w.isLeftover) {
		return
	}
	w.ending, w.endingAt, w.killAt = cancellation, w.now, w.now+w.cfg.KillAfter
	if w.succeeded && !w.cfg.LeavesHelpers {
		w.want = OutOfTime
	}
}

// checkVerdict is the rule that dlm does not exit with 0 after it has stopped work unasked.
func (w *world) checkVerdict() {
	if w.ending == loss { // dlm fails anyway
		return
	}
	asked := w.signaled || w.cfg.LeavesHelpers
	if w.succeeded && w.stopped && !asked && w.m.Cut() == Uncut {
		w.fatalf("work was stopped, but the job counts as a success")
	}
	if w.m.Cut() != w.want {
		w.fatalf("the job's verdict is %d, want %d", w.m.Cut(), w.want)
	}
}

func (w *world) begin(e ending, killAt time.Duration) {
	w.ending, w.endingAt, w.killAt, w.wake = e, w.now, killAt, w.now
	w.lastAtEnding = w.lastPID
}

// act lets a process do something.
func (w *world) act() {
	p := w.procs[rapid.IntRange(0, len(w.procs)-1).Draw(w.t, "process")]
	leads := slices.ContainsFunc(w.procs, func(q *proc) bool { return q.Group == p.PID })
	childless := !slices.ContainsFunc(w.procs, func(q *proc) bool { return q.Parent == p.PID })
	if w.isRunner(p) {
		w.fork(p)
		return
	}
	switch rapid.SampledFrom([]string{"fork", "fork", "fork", "fork", "setpgid", "setsid", "join", "nest", "helper", "shell", "exit"}).Draw(w.t, "action") {
	case "fork":
		w.fork(p)
	case "setpgid":
		p.Group = p.PID
	case "setsid":
		if !leads {
			p.Group, p.Session, p.nested = p.PID, p.PID, p.entered
		}
	case "join":
		if p.Session == callerPID {
			p.Group = callerPID
		}
	case "nest":
		if childless && !w.orphaned {
			p.nested, p.entered = true, true
			w.record(func(m *Machine) { m.Entered(p.ID) })
			w.m.Entered(p.ID)
		}
	case "helper":
		w.fork(p)
		w.find(w.lastPID).Helper = rapid.SampledFrom([]Helper{Idle, BuildNode}).Draw(w.t, "helper")
	case "shell":
		p.Group, p.stopTime, p.idleSince = p.PID, never, w.now
		p.IgnoresStops = true
	case "exit":
		w.exit(p, w.drawExit())
	}
}

func (w *world) isRunner(p *proc) bool { return w.cfg.Owner.Runner && p.PID == commandPID }

// commandsGroup is where the job's first process starts.
func (w *world) commandsGroup() int { return cmp.Or(w.cfg.Owner.Group, watchdogPID) }

func (w *world) record(f func(*Machine)) { w.journal = append(w.journal, f) }

// disturb does something to dlm or its lock.
func (w *world) disturb() {
	w.wake = w.now
	leaseKill := w.m.LeaseEnd() - w.cfg.Span/20
	switch what := rapid.SampledFrom([]string{"exit", "signal", "signal", "revoke", "lease", "kill dlm"}).Draw(w.t, "event"); {
	case what == "exit" && w.find(commandPID) != nil:
		w.exit(w.find(commandPID), w.drawExit())
	case what == "signal" && w.ending != loss:
		w.signal(rapid.SampledFrom([]SignalSet{sigHup, sigInt, sigQuit, sigTerm}).Draw(w.t, "signal"))
	case what == "revoke" && w.ending != loss:
		w.m.Lose(w.now, Revoked)
		w.begin(loss, min(leaseKill, w.now+w.cfg.KillAfter))
	case what == "lease" && w.ending != loss:
		w.m.Lose(w.now, LeaseNear)
		w.begin(loss, leaseKill)
	case what == "kill dlm" && !w.orphaned:
		killAt := w.m.WatchdogDeadlines().Kill
		if killAt >= w.m.LeaseEnd() {
			w.fatalf("the watchdog would kill after the end of the lease")
		}
		w.m = New(w.cfg, math.MaxInt64)
		for _, tell := range w.journal {
			tell(w.m)
		}
		for _, p := range w.procs {
			p.hangups = 0 // the journal has only the SIGTERMs
		}
		w.orphaned = true
		w.m.TakeOver(w.now, killAt)
		w.begin(loss, killAt)
	}
}

// signal sends a signal to dlm, which passes it on, or to the command's group.
func (w *world) signal(sig SignalSet) {
	r := Request{Term: sig == sigTerm, InGroup: rapid.Bool().Draw(w.t, "to the group"), Signal: sig}
	forwards := r.Term && !r.InGroup && !w.cfg.Owner.Exists()
	if forwards && w.dlmGotTerm { // dlm would repeat it, and the model allows each process only one
		return
	}
	w.received |= sig
	w.m.Signaled(w.now, r)
	if forwards {
		w.dlmGotTerm = true
		w.m.ForwardTerm()
	}
	for _, p := range w.procs {
		if !forwards && p.Group == w.commandsGroup() && p.Ignored&sig == 0 {
			w.beginToStop(p)
		}
	}
	if w.ending == normalExit {
		w.signaled = true
		if w.succeeded && w.now >= w.endingAt+250*time.Millisecond {
			w.want = Interrupted
		}
		w.begin(cancellation, w.now+w.cfg.KillAfter)
	}
}

// beginToStop is a process's reaction to a signal. One that survives it may still exit by itself later.
func (w *world) beginToStop(p *proc) {
	if p.stopTime != never {
		p.exitAt = min(p.exitAt, w.now+p.stopTime)
	}
}

func (w *world) isDaemon(p *proc) bool {
	success := w.succeeded && w.want == Uncut && w.ending != loss
	return p.Session != callerPID && p.Session != commandPID || p.Helper == Idle || p.Helper == BuildNode && success
}

func (w *world) isLeftover(p *proc) bool { return !w.isDaemon(p) && !w.cfg.LeaveRunning }

// isShellToEnd reports whether p is an interactive shell that must not wait for SIGKILL.
func (w *world) isShellToEnd(p *proc) bool {
	return w.ending == loss && p.IgnoresStops && p.Group == p.PID && !w.isDaemon(p) && p.hangups == 0 &&
		!w.cfg.Owner.Runner
}

// hasChildInJob ignores the children that a shell has started since the loss.
func (w *world) hasChildInJob(p *proc) bool {
	return slices.ContainsFunc(w.procs, func(q *proc) bool { return q.Parent == p.PID && w.inJob(q) && q.PID <= w.lastAtEnding })
}

func (w *world) checkShells() {
	for _, p := range w.procs {
		if !w.isShellToEnd(p) || w.hasChildInJob(p) {
			p.idleSince = w.now
		}
		if w.now > p.idleSince+time.Second {
			w.fatalf("the idle shell %+v still accepts commands", *p)
		}
	}
}

// inJob is the second column of the table. Only a loss changes it.
func (w *world) inJob(p *proc) bool {
	if w.ending == loss {
		return p.entered || !w.isDaemon(p) || !w.cfg.SpareDaemons
	}
	return p.entered || w.isLeftover(p)
}

// mayStop also allows for the descendants of nested commands, which count only while they can be told.
func (w *world) mayStop(p *proc) bool {
	return w.ending > normalExit && (w.inJob(p) || p.nested)
}

// advance lets time pass.
func (w *world) advance(d time.Duration) {
	for end := w.now + d; w.now < end && !w.released; w.now += tick {
		for _, p := range slices.Clone(w.procs) {
			if p.exitAt <= w.now {
				w.exit(p, p.stopsWith)
			}
		}
		w.expireLeftovers()
		w.m.Renewed(w.now + w.cfg.Span)
		if w.now >= w.wake {
			w.step()
		}
		w.checkShells()
		if w.now >= w.killAt && w.ending > normalExit && slices.ContainsFunc(w.procs, w.inJob) {
			w.fatalf("the job has outlived its deadline")
		}
	}
}

func (w *world) step() {
	var table []Process
	for _, p := range w.procs {
		table = append(table, p.Process)
	}
	d := w.m.Step(w.now, table)
	w.wake, w.released = min(d.Wake, w.now+time.Second), d.Release
	if d.Release && (w.ending == noEnding || slices.ContainsFunc(w.procs, w.inJob)) {
		w.fatalf("the lock is released while the job runs: %+v", table)
	}
	if !d.Release && w.ending != noEnding && len(table) == 0 {
		w.fatalf("nothing is left, but the lock is kept")
	}
	if len(d.Awaited)+len(d.Cancelled) > 0 && w.cfg.LeaveRunning {
		w.fatalf("leftovers are reported despite --leave-running")
	}
	if d.Release {
		w.checkVerdict()
	}
	before := slices.Clone(w.procs)
	var killed []*proc
	for _, s := range d.Signals {
		if s.PID == 0 && (s.Group == callerPID || s.Group == w.cfg.Owner.Group || s.Kill && s.Group == watchdogPID) {
			w.fatalf("%+v reaches dlm or the watchdog", s)
		}
		if s.Forwarded {
			w.forwardedTo = append(w.forwardedTo, s.Group)
		}
		for _, id := range append(s.Termed, ID{}) {
			if !s.Kill && !s.Hangup {
				w.record(func(m *Machine) { m.Termed(s.Group, id) })
			}
		}
		for _, p := range before {
			if s.PID == p.PID || s.PID == 0 && s.Group == p.Group {
				w.deliver(s, p)
				if s.Kill {
					killed = append(killed, p)
				}
			}
		}
	}
	for _, p := range killed {
		if w.find(p.PID) != nil {
			w.exit(p, Stopped)
		}
	}
}

func (w *world) deliver(s Signal, p *proc) {
	if (!s.Forwarded || p.Helper == Idle) && !w.mayStop(p) {
		w.fatalf("%+v reaches %+v, which is not part of the job, or still has time", s, *p)
	}
	w.stopped = true
	if s.Kill {
		if w.now < w.killAt {
			w.fatalf("%+v is killed %v early", *p, w.killAt-w.now)
		}
		return
	}
	if s.Hangup {
		if !w.isShellToEnd(p) || w.hasChildInJob(p) {
			w.fatalf("%+v gets a SIGHUP that is needless, or cuts the cleanup of a job short", *p)
		}
		p.hangups++
		p.exitAt = w.now + 300*time.Millisecond
		return
	}
	w.checkRunnersTerm(p)
	if p.terms++; p.terms > 1 {
		w.fatalf("%+v gets a second SIGTERM", *p)
	}
	w.beginToStop(p)
	if !slices.Contains(w.forwardedTo, p.Group) {
		w.checkTimeBeforeTerm(p)
	}
}

// checkRunnersTerm is the rule that a runner can fail its build in order, with the steps that clean up.
func (w *world) checkRunnersTerm(p *proc) {
	if !w.cfg.Owner.Runner || w.find(commandPID) == nil {
		return
	}
	w.lastBeforeTerm = cmp.Or(w.lastBeforeTerm, w.lastPID)
	isLaterStep := p.PID > w.lastBeforeTerm && p.Parent == commandPID && !w.orphaned
	if w.isRunner(p) || isLaterStep {
		w.fatalf("%+v gets SIGTERM, although it is the runner or a later step", *p)
	}
}

// checkTimeBeforeTerm is the time for parents. It does not apply to the command's groups, which include
// one that dlm has forwarded a SIGTERM to, even if the command has left it since.
func (w *world) checkTimeBeforeTerm(p *proc) {
	waited := w.now - w.endingAt
	parent := w.find(p.Parent)
	if parent != nil && w.inJob(parent) && !w.isShellToEnd(parent) && !w.isRunner(parent) && parent.Group != p.Group && p.Group != w.commandsGroup() {
		if waited < min(w.killAt-w.endingAt, w.cfg.KillAfter)/2 {
			w.fatalf("the parent of %+v has had no time to stop it", *p)
		}
	}
}
