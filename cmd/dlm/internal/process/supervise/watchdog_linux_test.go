package supervise

import (
	"io"
	"os"
	"testing"
	"time"

	"dlm/cmd/dlm/internal/process/jobend"
	"dlm/internal/steady"
)

// Deadlines arrive, a watchdog that does not read blocks nobody, and one that has exited is
// noticed.
func TestSendToWatchdog(t *testing.T) {
	t.Parallel()
	from, to, err := os.Pipe()
	if err != nil {
		t.Fatal(err)
	}
	defer to.Close()
	wd := &watchdog{to: to}
	want := jobend.Deadlines{Term: 1, Kill: 2}
	if err := wd.send(want); err != nil {
		t.Fatal(err)
	}
	got := make([]byte, deadlinesBytes)
	if _, err := io.ReadFull(from, got); err != nil || string(got) != string(deadlines(want).encode()) {
		t.Fatalf("got %v, %v", got, err)
	}
	for range 1 << 16 { // more than any pipe holds
		if err := wd.send(want); err != nil {
			t.Fatal(err)
		}
	}
	_ = from.Close()
	// A child that was forked but has not yet called exec may still have the pipe open.
	for wd.send(want) == nil {
		time.Sleep(time.Millisecond)
	}
}

// A slewed timer must not fire after the deadline. If it fires early, the watchdog sleeps again.
func TestWatchdogSleepsUntilDeadline(t *testing.T) {
	t.Parallel()
	now := steady.Now()
	w := &watchdogState{due: deadlines{Term: now + 800*time.Millisecond, Kill: now + 2*time.Second}}
	for _, c := range []struct {
		after       time.Duration
		termSent    bool
		least, most time.Duration
	}{
		{0, false, 600 * time.Millisecond, 720 * time.Millisecond}, // 10 % slower it would take 800
		{700 * time.Millisecond, false, 70 * time.Millisecond, 90 * time.Millisecond},
		{900 * time.Millisecond, false, 0, 0},
		{900 * time.Millisecond, true, 40 * time.Millisecond, exitPollInterval},
		{3 * time.Second, true, 0, 0},
	} {
		w.termSent = c.termSent
		if got := w.sleepTime(now + c.after); got < c.least || got > c.most {
			t.Errorf("after %v it sleeps for %v, want %v to %v", c.after, got, c.least, c.most)
		}
	}
	w.due.Term, w.termSent = now+time.Hour, false
	if got := w.sleepTime(now); got > maxSleep {
		t.Errorf("it sleeps for %v", got)
	}
	if got := decodeDeadlines(w.due.encode()); got != w.due {
		t.Errorf("%v arrives as %v", w.due, got)
	}
}
