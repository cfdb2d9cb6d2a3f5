package jobend

import (
	"slices"
	"testing"
	"time"
)

func newTestMachine(span time.Duration) *Machine {
	m := New(Config{Group: watchdogPID, Session: callerPID, Span: span, KillAfter: 2 * time.Second, Linger: DefaultLinger}, span)
	m.Started(commandPID)
	return m
}

func TestSessionOfSu(t *testing.T) {
	for _, c := range []struct {
		name                       string
		suIn                       int
		foreign, finished, stopped bool
	}{
		{name: "a step", suIn: callerPID, stopped: true},
		{name: "a step that dlm may not signal", suIn: callerPID, foreign: true},
		{name: "a daemon's su", suIn: 20},
		{name: "a service whose su has finished", suIn: callerPID, finished: true},
	} {
		su := Process{ID: ID{PID: 20}, Parent: commandPID, Group: 20, Session: c.suIn, SuSession: 21}
		step := Process{ID: ID{PID: 22}, Parent: dlmPID, Group: 21, Session: 21, Foreign: c.foreign}
		m := newTestMachine(time.Hour)
		m.Observe(0, []Process{su, step})
		if c.finished {
			m.Observe(time.Second, []Process{step})
		}
		m.Observe(2*time.Second, []Process{step}) // su's exit may show before the signal does
		m.Exited(2*time.Second, Stopped)
		d := m.Step(3*time.Second, []Process{step})
		if d.Release == c.stopped || len(d.Signals) > 0 != c.stopped || len(d.UnderSu) > 0 != c.stopped {
			t.Errorf("%s: %+v", c.name, d)
		}
	}
}

// settle steps a machine through the time after a normal exit, and reports whether it releases the lock.
func settle(m *Machine, from time.Duration, table ...Process) (released bool) {
	for now := from; now < from+time.Second && !released; now += tick {
		released = m.Step(now, table).Release
	}
	return released
}

// su passes a SIGTERM only to its shell, whether that comes from timeout(1) or from dlm.
func TestStepOfATerminatedSuIsALeftover(t *testing.T) {
	su := Process{ID: ID{PID: 20}, Parent: commandPID, Group: watchdogPID, Session: callerPID, SuSession: 21}
	shell := Process{ID: ID{PID: 21}, Parent: 20, Group: 21, Session: 21}
	step := Process{ID: ID{PID: 22}, Parent: 21, Group: 21, Session: 21}
	for _, c := range []struct {
		name          string
		before, after []Process
		stopped       bool
	}{
		{"su has timed out", []Process{su, step}, []Process{step}, true},
		{"su is left in the background", nil, []Process{su, shell, step}, true},
		{"su has finished", []Process{su, shell, step}, []Process{step}, false},
	} {
		m := newTestMachine(time.Hour)
		m.Observe(0, c.before)
		m.Exited(0, Failure)
		settle(m, 0, c.after...)
		m.Step(settleTime, c.after)
		signals := m.Step(settleTime+time.Second, c.after).Signals
		termed := slices.ContainsFunc(signals, func(s Signal) bool { return s.Group == step.Group })
		killed := len(m.Step(settleTime+m.cfg.KillAfter, []Process{step}).Overdue) > 0
		if termed != c.stopped || killed != c.stopped {
			t.Errorf("%s: the step gets SIGTERM: %t, and SIGKILL: %t", c.name, termed, killed)
		}
	}
}

// A su has left a process, and the command has succeeded.
func TestWhatSuLeavesAfterASuccess(t *testing.T) {
	su := Process{ID: ID{PID: 20}, Parent: commandPID, Group: watchdogPID, Session: callerPID, SuSession: 21}
	shell := Process{ID: ID{PID: 21}, Parent: 20, Group: 21, Session: 21}
	left := Process{ID: ID{PID: 22}, Parent: dlmPID, Group: 21, Session: 21}
	for _, c := range []struct {
		name                            string
		wrapper, seen, adopted, awaited bool
	}{
		{name: "a step's service", seen: true},
		{name: "the service of a short step"},
		{name: "the work of a step that was killed", seen: true, adopted: true, awaited: true},
		{name: "the command's work", wrapper: true, seen: true, awaited: true},
		{name: "the work of a short command", wrapper: true, awaited: true},
		{name: "the daemon of a short command", wrapper: true, adopted: true},
	} {
		m := newTestMachine(time.Hour)
		m.cfg.NamesSu = c.wrapper
		if c.seen {
			m.Observe(0, []Process{su, shell, left})
		}
		if c.adopted {
			m.Adopted(shell.PID)
		}
		m.Exited(time.Second, Success)
		if released := settle(m, time.Second, left); released == c.awaited {
			t.Errorf("%s: the lock is released: %t", c.name, released)
		}
	}
}

func TestCancellationBeforeSuWasSeen(t *testing.T) {
	command := Process{ID: ID{PID: commandPID}, Parent: dlmPID, Group: watchdogPID, Session: callerPID}
	child := Process{ID: ID{PID: 20}, Parent: commandPID, Group: watchdogPID, Session: callerPID, ChildOfSu: true}
	orphan := Process{ID: ID{PID: 22}, Parent: dlmPID, Group: 21, Session: 21}
	for _, c := range []struct {
		name   string
		seen   []Process
		spared bool
	}{
		{"su had not forked yet", []Process{command}, false},
		{"su has made no session", []Process{command, child}, true},
		{"the session is older", []Process{command, orphan}, true},
	} {
		m := newTestMachine(time.Hour)
		m.cfg.NamesSu = true
		m.Observe(0, c.seen)
		m.Exited(tick, Stopped)
		if d := m.Step(tick, []Process{orphan}); d.Release != c.spared {
			t.Errorf("%s: %+v", c.name, d)
		}
	}
}
