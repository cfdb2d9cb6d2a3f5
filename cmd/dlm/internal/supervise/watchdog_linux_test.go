package supervise

import (
	"fmt"
	"io"
	"os"
	"testing"
	"time"

	"dlm/client"
	"dlm/internal/steady"
)

// What is told arrives, a guardian that does not read holds nobody up, and one that is gone is noticed.
func TestGuardianIsTold(t *testing.T) {
	t.Parallel()
	from, to, err := os.Pipe()
	if err != nil {
		t.Fatal(err)
	}
	defer to.Close()
	gd := &guardian{to: to}
	want := record{term: 1, kill: 2}
	if err := gd.tell(want); err != nil {
		t.Fatal(err)
	}
	got := make([]byte, recordBytes)
	if _, err := io.ReadFull(from, got); err != nil || string(got) != string(want.encode()) {
		t.Fatalf("got %v, %v", got, err)
	}
	for range 1 << 16 { // more than any pipe holds
		if err := gd.tell(want); err != nil {
			t.Fatal(err)
		}
	}
	_ = from.Close()
	// A process that another test has just forked, and that is not yet its program, has the pipe open too.
	for gd.tell(want) == nil {
		time.Sleep(time.Millisecond)
	}
}

// A timer that a time daemon slows down does not ring after the command should have ended, and the guardian looks again when it was
// early.
func TestGuardianNapsUntilItIsDue(t *testing.T) {
	t.Parallel()
	now := steady.Now()
	w := &watch{due: record{term: now + 800*time.Millisecond, kill: now + 2*time.Second}}
	for _, c := range []struct {
		after       time.Duration
		told        bool
		least, most time.Duration
	}{
		{0, false, 600 * time.Millisecond, 720 * time.Millisecond}, // 10 % slower it would take 800
		{700 * time.Millisecond, false, 70 * time.Millisecond, 90 * time.Millisecond},
		{900 * time.Millisecond, false, 0, 0},
		{900 * time.Millisecond, true, 40 * time.Millisecond, lookAround},
		{3 * time.Second, true, 0, 0},
	} {
		w.told = c.told
		if got := w.nap(now + c.after); got < c.least || got > c.most {
			t.Errorf("after %v it naps for %v, want %v to %v", c.after, got, c.least, c.most)
		}
	}
	w.due.term, w.told = now+time.Hour, false
	if got := w.nap(now); got > lookAgain {
		t.Errorf("it naps for %v", got)
	}
	if got := decodeRecord(w.due.encode()); got != w.due {
		t.Errorf("%v arrives as %v", w.due, got)
	}
}

// What runs out of time unforeseen is ended at once; what an operator took away has time to stop.
func TestGrace(t *testing.T) {
	t.Parallel()
	for why, want := range map[error]time.Duration{
		client.ErrExpired: 0, client.ErrHoldLimit: 0, client.ErrRevoked: lostGrace, client.ErrFenced: lostGrace,
	} {
		if got := grace(fmt.Errorf("%w: %w", client.ErrLost, why)); got != want {
			t.Errorf("%v: %v, want %v", why, got, want)
		}
	}
}
