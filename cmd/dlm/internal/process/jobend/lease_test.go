package jobend

import (
	"math"
	"testing"
	"time"
)

func TestTimeToStopAfterALoss(t *testing.T) {
	const sec, now, leaseLeft = time.Second, time.Hour, 50 * time.Second
	for _, c := range []struct {
		why             Cause
		killAfter, want time.Duration
	}{
		{Revoked, DefaultKillAfter, 48 * sec},
		{Revoked, 2 * sec, 2 * sec},
		{Revoked, 45 * sec, 45 * sec},
		{Revoked, 49 * sec, 48 * sec},
		{Revoked, math.MaxInt64, 48 * sec},
		{TakenOver, 45 * sec, 2 * sec},
		{Expired, 45 * sec, 0},
		{LeaseNear, sec, 48 * sec},
	} {
		m := New(Config{Span: time.Minute, KillAfter: c.killAfter}, now+leaseLeft)
		kill, watchdog := m.Lose(now, c.why), m.WatchdogDeadlines()
		if kill-now != c.want {
			t.Errorf("cause %v, --kill-after %v: SIGKILL after %v, want %v", c.why, c.killAfter, kill-now, c.want)
		}
		if watchdog.Term <= kill || watchdog.Kill >= now+leaseLeft {
			t.Errorf("cause %v, --kill-after %v: the watchdog acts at %v, want between %v and the lease's end", c.why, c.killAfter, watchdog, kill)
		}
	}
}
