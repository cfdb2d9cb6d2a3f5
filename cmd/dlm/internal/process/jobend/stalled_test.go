package jobend

import (
	"slices"
	"testing"
	"time"
)

// Without a table, the command's group still gets one SIGTERM, and the known processes get SIGKILL.
func TestLossWithoutATable(t *testing.T) {
	known := []Process{
		{ID: ID{PID: commandPID}, Group: watchdogPID, Session: callerPID},
		{ID: ID{PID: 20}, Group: 20, Session: callerPID},
		{ID: ID{PID: 30}, Group: 30, Session: 30},
	}
	m := newTestMachine(time.Hour)
	m.cfg.SpareDaemons = true
	early := m.Stalled(0, known).Signals
	killAt := m.Lose(0, Revoked)
	for now := time.Duration(0); now < killAt; now += tick {
		early = append(early, m.Stalled(now, known).Signals...)
	}
	early = append(early, m.Step(killAt-1, known[:1]).Signals...)
	if len(early) != 1 || early[0].Kill || early[0].Group != watchdogPID {
		t.Errorf("before the deadline: %+v", early)
	}
	var killed []int
	for _, s := range m.Stalled(killAt, known).Signals {
		if s.Kill {
			killed = append(killed, s.Group)
		}
	}
	if !slices.Equal(slices.Compact(killed), []int{watchdogPID, 20}) {
		t.Errorf("SIGKILL reaches the groups %v", killed)
	}
}
