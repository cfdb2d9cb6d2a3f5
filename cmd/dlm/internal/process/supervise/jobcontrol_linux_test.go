package supervise

import (
	"os"
	"sync/atomic"
	"syscall"
	"testing"
	"time"
)

// A stop is left alone while it may be Ctrl-Z. Afterwards it still counts as a wait for the terminal.
func TestStopAfterLateReportOfAccess(t *testing.T) {
	const found = time.Minute
	s := stops{accessUntil: found + time.Millisecond}
	if !s.awaitKey(found) || !s.awaitKey(found+broadcastTime) {
		t.Error("the job is resumed before a report of Ctrl-Z can arrive")
	}
	if later := found + time.Second; s.awaitKey(later) || later >= s.accessUntil {
		t.Error("the job is not resumed")
	}
}

func TestEachStopWaitsForTheKey(t *testing.T) {
	const first = time.Minute
	j := job{tty: &terminal{}}
	j.awaitKey(first)
	j.findStops(nil)
	if !j.awaitKey(first + time.Second) {
		t.Error("a stop that has ended shortens the wait for the next one")
	}
}

// Otherwise dlm would resume its job just before it stops, and the job would run without renewals.
func TestLateStopIsAwaited(t *testing.T) {
	var resumed atomic.Bool
	resume := func() {
		resumed.Store(true)
		_ = syscall.Kill(os.Getpid(), syscall.SIGCONT)
	}
	awaitResumption(func() { time.AfterFunc(100*time.Millisecond, resume) }, time.Hour)
	if !resumed.Load() {
		t.Error("dlm goes on before SIGCONT")
	}
}
