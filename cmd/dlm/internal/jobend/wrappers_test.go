package jobend

import (
	"slices"
	"testing"
	"time"
)

func newTestMachine(span time.Duration) *Machine {
	m := New(Config{Group: watchdogPID, Session: callerPID, Span: span, KillAfter: DefaultKillAfter}, span)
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

// A job exits before its deadline, and leaves a daemon and a filter that ignores SIGTERM.
func TestLeftoversNearTheEndOfTheLease(t *testing.T) {
	daemon := Process{ID: ID{PID: 20}, Parent: dlmPID, Group: 20, Session: 20}
	for _, c := range []struct {
		name                  string
		group                 int
		limited, nested, lost bool
	}{
		{name: "a hold limit", group: watchdogPID, limited: true},
		{name: "a hold limit, under timeout", group: commandPID, limited: true},
		{name: "a hold limit, with a nested command", group: watchdogPID, limited: true, nested: true, lost: true},
		{name: "failed renewals", group: watchdogPID, lost: true},
	} {
		for _, now := range []time.Duration{0, 6*time.Second - tick} {
			m := newTestMachine(8 * time.Second)
			m.Limited(c.limited)
			if c.nested {
				m.Entered(daemon.ID)
			}
			m.Exited(now, Success)
			table := []Process{daemon, {ID: ID{PID: 21}, Parent: dlmPID, Group: c.group, Session: callerPID, Busy: true}}
			var d Decision
			for ; !d.Release && !m.Expiring(now); now = d.Wake {
				d = m.Step(now, table)
				if len(d.Overdue) > 0 {
					table = table[:1]
				}
				if now >= m.WatchdogDeadlines().Term || len(d.Signals) > 0 && now < 6*time.Second {
					t.Fatalf("%s: at %v: %+v", c.name, now, d)
				}
			}
			if d.Release == c.lost || c.lost && now != 6*time.Second || now >= m.LeaseEnd() {
				t.Errorf("%s: at %v, released: %t", c.name, now, d.Release)
			}
		}
	}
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
		termed := slices.ContainsFunc(m.Step(idleTime, c.after).Signals, func(s Signal) bool { return s.Group == step.Group })
		killed := len(m.Step(idleTime+leftoverGrace, []Process{step}).Overdue) > 0
		if termed != c.stopped || killed != c.stopped {
			t.Errorf("%s: the step gets SIGTERM: %t, and SIGKILL: %t", c.name, termed, killed)
		}
	}
}

// su is the command, and exits before any table has shown its session.
func TestFilterOfAShortSuGetsItsTime(t *testing.T) {
	m := newTestMachine(time.Hour)
	m.cfg.NamesSu = true
	m.Exited(0, Success)
	filter := []Process{{ID: ID{PID: 22}, Parent: dlmPID, Group: 21, Session: 21, Busy: true}}
	for _, now := range []time.Duration{0, busyTime - tick, busyTime} {
		if d := m.Step(now, filter); d.Release != (now == busyTime) || len(d.Signals) > 0 {
			t.Errorf("after %v: %+v", now, d)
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
