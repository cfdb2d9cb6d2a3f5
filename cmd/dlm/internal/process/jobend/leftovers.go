package jobend

import "time"

// Leftovers are the processes of a job that outlive its command. This file decides how long dlm keeps
// the lock for them.

// DefaultLinger is the usual Config.Linger.
const DefaultLinger = 10 * time.Minute

// settleTime lets a daemon detach, and a filter such as tee write the command's last output. After it,
// the leftovers of a failure are cancelled, and those of a success are named to the user.
const settleTime = 2 * time.Second

// leastLinger is the minimum of Config.Linger. It is longer than noticeTime, because a service that was
// started with `su -c` still counts as part of the job for that long after su has exited (see su.go).
const leastLinger = 2 * noticeTime

// Cut says why dlm has stopped the leftovers of a command that succeeded. The job then counts as failed.
type Cut int

// The kinds of Cut.
const (
	Uncut       Cut = iota
	OutOfTime       // the leftovers have outlasted Config.Linger, and LeavesHelpers is not set
	Interrupted     // a signal has ended the wait for them
)

// leftovers is the state of the wait for the leftovers. There is no such wait if the job was cancelled.
type leftovers struct {
	allowed   time.Duration // how long they may run after the command's exit
	succeeded bool          // the command has exited with 0, or may have
	certain   bool          // it has
	named     bool          // Decision.Awaited has listed them
	cut       Cut
}

func newLeftovers(cfg Config, how Exit) leftovers {
	l := leftovers{allowed: min(max(cfg.Linger, leastLinger), never/2), succeeded: how != Failure, certain: how == Success}
	if !l.succeeded {
		l.allowed = min(l.allowed, settleTime)
	}
	return l
}

// interrupt records a signal during the wait. It ignores one that is reported right after the exit,
// because the command may have handled that signal.
func (l *leftovers) interrupt(sinceExit time.Duration) {
	if l.succeeded && sinceExit >= noticeTime {
		l.cut = Interrupted
	}
}

// Cut reports whether the job has failed although its command has succeeded. It disregards a loss.
func (m *Machine) Cut() Cut { return m.leftovers.cut }

func (m *Machine) awaitLeftovers(now time.Duration, job []Process, d *Decision) {
	l := &m.leftovers
	switch waited := now - m.began; {
	case len(job) == 0: // only nested commands keep the lock
	case waited >= l.allowed:
		if l.succeeded && !m.cfg.LeavesHelpers {
			l.cut = OutOfTime
		}
		m.su.signaled(now)
		m.cancel(now)
		d.Cancelled = job
	case waited >= settleTime && !l.named:
		l.named, d.Awaited = true, job
	}
}
