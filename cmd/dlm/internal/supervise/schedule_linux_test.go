package supervise

import (
	"math"
	"testing"
	"time"

	"dlm/client"
)

func TestTimeToStopAfterALoss(t *testing.T) {
	const sec, now, leaseLeft = time.Second, time.Hour, 50 * time.Second
	for _, c := range []struct {
		why             error
		killAfter, want time.Duration
	}{
		{client.ErrRevoked, DefaultKillAfter, 2 * sec},
		{client.ErrRevoked, 45 * sec, 45 * sec},
		{client.ErrRevoked, 49 * sec, 48 * sec},
		{client.ErrRevoked, math.MaxInt64, 48 * sec},
		{client.ErrFenced, 45 * sec, 2 * sec},
		{client.ErrExpired, 45 * sec, 0},
		{client.ErrHoldLimit, 45 * sec, 0},
	} {
		s := schedule{span: time.Minute, killAfter: c.killAfter, end: now + leaseLeft}
		s.onLoss(now, c.why)
		kill, watchdog := s.due().kill, s.watchdogDue()
		if kill-now != c.want {
			t.Errorf("%v, --kill-after %v: SIGKILL after %v, want %v", c.why, c.killAfter, kill-now, c.want)
		}
		if watchdog.term <= kill || watchdog.kill >= s.end {
			t.Errorf("%v, --kill-after %v: the watchdog acts at %v, want between %v and %v", c.why, c.killAfter, watchdog, kill, s.end)
		}
	}
}
