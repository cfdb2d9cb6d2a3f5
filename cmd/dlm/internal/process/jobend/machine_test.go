package jobend

import (
	"slices"
	"testing"
	"time"

	"pgregory.net/rapid"

	"dlm/test/kit/seeded"
)

// The machine follows the manual's table, whatever the processes do and however the job ends.
func TestDrawnProcesses(t *testing.T) {
	seeded.Each(t, 20, func(t *testing.T) { rapid.Check(t, runDrawnProcesses) })
}

func runDrawnProcesses(t *rapid.T) {
	w := newWorld(t)
	for range rapid.IntRange(0, 15).Draw(t, "start") {
		if w.ending == noEnding {
			w.act()
		}
	}
	pauses := []time.Duration{tick, 100 * time.Millisecond, 700 * time.Millisecond, 3 * time.Second}
	for range rapid.IntRange(1, 12).Draw(t, "steps") {
		if len(w.procs) > 0 && w.now < w.killAt && rapid.Bool().Draw(t, "a process acts") {
			w.act()
		} else {
			w.disturb()
		}
		w.advance(rapid.SampledFrom(pauses).Draw(t, "pause"))
		if w.released {
			return
		}
	}
	if command := w.find(commandPID); command != nil && w.ending == noEnding {
		w.exit(command, w.drawExit())
	}
	w.advance(40 * time.Second)
	waitsForNested := w.ending == normalExit && slices.ContainsFunc(w.procs, func(p *proc) bool { return p.entered })
	if !w.released && !waitsForNested {
		w.fatalf("the lock is never released")
	}
}

// A process gets SIGTERM before SIGKILL, also if its parent does not stop it.
func TestWorkerOfAStubbornParentGetsTerm(t *testing.T) {
	table := []Process{
		{ID: ID{PID: commandPID}, Parent: dlmPID, Group: watchdogPID, Session: callerPID},
		{ID: ID{PID: 20}, Parent: commandPID, Group: 20, Session: callerPID},
	}
	m := New(Config{Group: watchdogPID, Session: callerPID, Span: time.Hour, KillAfter: 20 * time.Second}, time.Hour)
	m.Lose(0, Revoked)
	termed := map[int]time.Duration{}
	for now := time.Duration(0); now < 20*time.Second; now += time.Second {
		for _, s := range m.Step(now, table).Signals {
			termed[s.Group] = now
		}
	}
	if len(termed) != 2 || termed[watchdogPID] != 0 || termed[20] != 10*time.Second {
		t.Errorf("the groups get SIGTERM at %v", termed)
	}
}

// A signal that has reached dlm and the command's group has probably reached the other groups too.
func TestBroadcastIsNotRepeatedAtOnce(t *testing.T) {
	table := []Process{{ID: ID{PID: 20}, Parent: dlmPID, Group: 20, Session: callerPID}}
	m := New(Config{Group: watchdogPID, Session: callerPID, Span: time.Hour, KillAfter: 20 * time.Second}, time.Hour)
	m.Signaled(0, Request{Term: true})
	m.Signaled(0, Request{Term: true, InGroup: true})
	m.Exited(0, Stopped)
	early, halfway := m.Step(9*time.Second, table), m.Step(10*time.Second, table)
	if len(early.Signals) != 0 || len(halfway.Signals) != 1 {
		t.Errorf("signals after 9 s: %v; after 10 s: %v", early.Signals, halfway.Signals)
	}
}

// A command may survive a forwarded SIGTERM. Its later workers still get one at a loss.
func TestLossAfterAForwardedTerm(t *testing.T) {
	command := Process{ID: ID{PID: commandPID}, Parent: dlmPID, Group: watchdogPID, Session: callerPID}
	worker := Process{ID: ID{PID: 20}, Parent: commandPID, Group: watchdogPID, Session: callerPID}
	m := New(Config{Group: watchdogPID, Session: callerPID, Span: time.Hour, KillAfter: time.Minute}, time.Hour)
	m.Started(commandPID)
	m.ForwardTerm()
	m.Step(0, []Process{command})
	m.Lose(time.Minute, Revoked)
	got := m.Step(time.Minute, []Process{command, worker}).Signals
	if len(got) != 1 || got[0].PID != worker.PID || got[0].Kill {
		t.Errorf("the signals are %+v, want only a SIGTERM for the worker", got)
	}
}

// A shell's background processes ignore Ctrl-C, so there is no cleanup to wait for.
func TestTermAfterCtrlC(t *testing.T) {
	for ignored, want := range map[SignalSet]time.Duration{sigInt: noticeTime, sigHup: DefaultKillAfter / 2} {
		table := []Process{{ID: ID{PID: 20}, Parent: dlmPID, Group: watchdogPID, Session: callerPID, Ignored: ignored}}
		m := New(Config{Group: watchdogPID, Session: callerPID, Span: time.Hour, KillAfter: DefaultKillAfter}, time.Hour)
		m.Signaled(0, Request{InGroup: true, Signal: sigInt})
		m.Exited(0, Stopped)
		if early, due := m.Step(want-tick, table), m.Step(want, table); len(early.Signals) != 0 || len(due.Signals) != 1 {
			t.Errorf("ignoring %b: signals before %v: %v; then: %v", ignored, want, early.Signals, due.Signals)
		}
	}
}

// The job of a lock may spare a process that still uses its device.
func TestSurvivorsIncludeProcessesOutsideTheJob(t *testing.T) {
	daemon := []Process{{ID: ID{PID: 20}, Parent: dlmPID, Group: 20, Session: 20}}
	for _, how := range []Exit{Success, Failure, Stopped} {
		m := newTestMachine(time.Hour)
		m.ForwardTerm()
		if m.Step(0, daemon); len(m.Survivors()) > 0 {
			t.Errorf("%v has outlived a command that still runs", m.Survivors())
		}
		m.Exited(0, how)
		m.Step(0, daemon)
		if m.Step(tick, nil); !slices.Equal(m.Survivors(), daemon) {
			t.Errorf("after the exit %d, the survivors are %v", how, m.Survivors())
		}
	}
}

func TestLeftoversAreNamedOnceAndFailAfterTenMinutes(t *testing.T) {
	table := []Process{{ID: ID{PID: 20}, Parent: dlmPID, Group: 20, Session: callerPID}}
	m := newTestMachine(time.Hour)
	m.Exited(0, Success)
	var named []time.Duration
	now := time.Duration(0)
	for d := m.Step(now, table); len(d.Cancelled) == 0; d = m.Step(now, table) {
		if len(d.Awaited) > 0 {
			named = append(named, now)
		}
		now = d.Wake
	}
	if !slices.Equal(named, []time.Duration{2 * time.Second}) || now != 10*time.Minute || m.Cut() != OutOfTime {
		t.Errorf("named at %v, cancelled at %v, with the verdict %d", named, now, m.Cut())
	}
}
