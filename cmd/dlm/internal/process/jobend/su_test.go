package jobend

import (
	"slices"
	"testing"
	"time"
)

// A job gets a signal, and a su leaves a process behind.
func TestSuDuringTheCleanup(t *testing.T) {
	su := Process{ID: ID{PID: 20}, Parent: commandPID, Group: watchdogPID, Session: callerPID, SuSession: 21}
	shell := Process{ID: ID{PID: 21}, Parent: 20, Group: 21, Session: 21}
	left := Process{ID: ID{PID: 22}, Parent: dlmPID, Group: 21, Session: 21}
	working := []Process{su, shell, left}
	const at = time.Second
	endings := map[string]func(*Machine){
		"SIGTERM":             func(m *Machine) { m.Signaled(0, Request{Term: true}) },
		"Ctrl-C":              func(m *Machine) { m.Signaled(0, Request{InGroup: true}) },
		"the command's death": func(m *Machine) { m.Exited(0, Stopped) },
		"a revocation":        func(m *Machine) { m.Lose(0, Revoked) },
	}
	for _, c := range []struct {
		name     string
		atSignal []Process
		then     func(*Machine)
		spared   bool
	}{
		{"su finishes", nil, func(*Machine) {}, true},
		{"su is older than the signal", working, func(*Machine) {}, false},
		{"su is killed", nil, func(m *Machine) { m.Adopted(shell.PID) }, false},
		{"su times out", nil, func(m *Machine) {
			m.Observe(at, []Process{su, left})
			m.Observe(2*at, []Process{su, left})
		}, false},
		{"a second signal is reported late", nil, func(m *Machine) {
			m.Observe(at, []Process{left})
			m.Signaled(at+tick, Request{Term: true, InGroup: true})
		}, false},
	} {
		for name, end := range endings {
			m := newTestMachine(time.Hour)
			m.cfg.KillAfter, m.cfg.SpareDaemons = time.Minute, true
			m.Observe(-at, c.atSignal)
			end(m)
			m.Observe(0, c.atSignal)
			m.Observe(at, working)
			c.then(m)
			if !m.Cancelled() {
				m.Exited(2*at, Stopped)
			}
			var d Decision
			signaled := false
			for now := 2 * at; !d.Release && !signaled; now = d.Wake {
				d = m.Step(now, []Process{left})
				signaled = len(d.Signals) > 0
			}
			if signaled == c.spared {
				t.Errorf("after %s, %s: %+v", name, c.name, d)
			}
		}
	}
}

// The first table after a signal to the group shows a new su.
func TestSuThatIsFasterThanTheReport(t *testing.T) {
	su := Process{ID: ID{PID: 20}, Parent: commandPID, Group: watchdogPID, Session: callerPID, SuSession: 21}
	shell := Process{ID: ID{PID: 21}, Parent: 20, Group: 21, Session: 21}
	left := Process{ID: ID{PID: 22}, Parent: dlmPID, Group: 21, Session: 21}
	for _, c := range []struct {
		name            string
		worksUntil      time.Duration
		adopted, spared bool
	}{
		{"it works on, and finishes", time.Second, false, true},
		{"it ends with the signal", tick, false, false},
		{"it gives up on a slow shell", time.Second, true, false},
	} {
		m := newTestMachine(time.Hour)
		m.Signaled(0, Request{Term: true, InGroup: true})
		m.Observe(0, []Process{su, shell, left})
		m.Observe(c.worksUntil, []Process{su, shell, left})
		if c.adopted {
			m.Adopted(shell.PID)
		}
		m.Exited(2*time.Second, Failure)
		m.Step(2*time.Second, []Process{left})
		if d := m.Step(3*time.Second, []Process{left}); d.Release != c.spared {
			t.Errorf("%s: %+v", c.name, d)
		}
	}
}

func TestTerminatedSuIsRememberedWhileItsWorkRuns(t *testing.T) {
	su := Process{ID: ID{PID: 20}, Parent: commandPID, Group: watchdogPID, Session: callerPID, SuSession: 21}
	work := Process{ID: ID{PID: 22}, Parent: dlmPID, Group: 21, Session: 21}
	daemon := Process{ID: ID{PID: 30}, Parent: dlmPID, Group: 30, Session: 30}
	m := newTestMachine(time.Hour)
	m.Observe(0, []Process{su, work, daemon})
	m.Adopted(work.Session)
	m.Adopted(daemon.Session)
	for now := time.Second; now < time.Minute; now += time.Second {
		m.Observe(now, []Process{work, daemon})
	}
	if got := m.TerminatedSuSessions(); !slices.Equal(got, []int{work.Session}) {
		t.Errorf("while the work runs: %v", got)
	}
	m.Observe(time.Minute, []Process{daemon})
	if got := m.TerminatedSuSessions(); len(got) > 0 {
		t.Errorf("after its end: %v", got)
	}
}
