package jobend

import (
	"cmp"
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

// An explicit KillAfter is honored before the hold limit, also if it exceeds the TTL, unless renewals fail.
func TestTimeToStopBeforeAHoldLimit(t *testing.T) {
	const sec, ttl, limit = time.Second, 20 * time.Second, 10 * time.Minute
	for _, c := range []struct {
		name               string
		killAfter          time.Duration // 0 for the default
		outage, revocation time.Duration
		term, kill         time.Duration
	}{
		{name: "the default", term: limit - 5*sec, kill: limit - sec},
		{name: "less than the margin", killAfter: sec, term: limit - 5*sec, kill: limit - sec},
		{name: "less than the TTL", killAfter: 10 * sec, term: limit - 11*sec, kill: limit - sec},
		{name: "more than the TTL", killAfter: 200 * sec, term: 399 * sec, kill: limit - sec},
		{name: "an outage", killAfter: 200 * sec, outage: 450 * sec, term: 399 * sec, kill: 469 * sec},
		{name: "a revocation", killAfter: 200 * sec, revocation: 450 * sec, term: 399 * sec, kill: 469 * sec},
	} {
		m := New(Config{Span: ttl, KillAfter: cmp.Or(c.killAfter, DefaultKillAfter), KillAfterIsExplicit: c.killAfter != 0}, ttl)
		m.Limited(limit)
		var now, term time.Duration
		for ; !m.Killing(now); now += sec {
			if c.outage == 0 || now <= c.outage {
				m.Renewed(min(now+ttl, limit))
			}
			if why, due := m.Expiring(now); due {
				term = now
				m.Lose(now, why)
			}
			if c.revocation != 0 && now == c.revocation {
				m.Lose(now, Revoked)
			}
			if watchdog := m.WatchdogDeadlines(); watchdog.Term <= now || watchdog.Kill >= m.LeaseEnd() {
				t.Fatalf("%s: at %v the watchdog's deadlines are %v", c.name, now, watchdog)
			}
		}
		if term != c.term || now != c.kill {
			t.Errorf("%s: SIGTERM at %v and SIGKILL at %v, want %v and %v", c.name, term, now, c.term, c.kill)
		}
	}
}
