package jobend

import "time"

// DefaultKillAfter is the usual Config.KillAfter.
const DefaultKillAfter = time.Minute

// takeoverGrace is the time until SIGKILL after another process has taken over the lock's session. It is
// short, because that process can release the lock.
const takeoverGrace = 2 * time.Second

// Cause is why a job has lost its lock. It decides how much time the job has left.
type Cause int

// The causes of a loss.
const (
	// LeaseNear: renewals have failed, or the hold limit is near. The lease sets the deadline.
	LeaseNear Cause = iota
	// Revoked: the next holder waits for the release, so the job gets Config.KillAfter.
	Revoked
	// Expired: the lease ended unnoticed, as when the machine was suspended. Another client may
	// already hold the lock.
	Expired
	// TakenOver: another process has attached to the lock's session.
	TakenOver
	// LimitAhead: the hold limit leaves just the time for Config.KillAfter. Renewals go on meanwhile,
	// because that time may exceed a lease.
	LimitAhead
)

// Deadlines say when a job whose lease is not renewed gets SIGTERM and SIGKILL.
type Deadlines struct{ Term, Kill time.Duration }

// lease turns the end of a lease into deadlines.
type lease struct {
	span time.Duration // a full lease: TTL or hold limit
	// end is the last known end of the lease. It stops moving at a loss. The client learns of a
	// revocation before it learns of any later renewal, so the server blocks a revoked lock at least
	// until this time.
	end time.Duration
	// limitEnd is when the hold limit expires, or never. Unlike end, it may be more than a TTL away.
	limitEnd time.Duration
}

// termMargin and killMargin are how long before the end of a lease the job gets SIGTERM and SIGKILL.
func termMargin(span time.Duration) time.Duration { return min(span/4, 10*time.Second) }
func killMargin(span time.Duration) time.Duration { return min(span/20, 2*time.Second) }

// StopTime returns how long before its hold limit a job gets SIGTERM.
func (c Config) StopTime() time.Duration {
	if !c.KillAfterIsExplicit {
		return termMargin(c.Span)
	}
	return max(termMargin(c.Span), min(c.KillAfter, never/2)+killMargin(c.Span))
}

func (l lease) deadlines() Deadlines {
	return Deadlines{
		Term: max(l.end-termMargin(l.span), 1),
		Kill: max(l.end-killMargin(l.span), 1),
	}
}

// killAfterLoss returns the deadline for SIGKILL after a loss.
func (l lease) killAfterLoss(now time.Duration, why Cause, killAfter time.Duration) time.Duration {
	latest := l.deadlines().Kill
	switch why {
	case Revoked:
		return min(latest, now+min(killAfter, l.span)) // the inner minimum prevents an overflow
	case Expired:
		return min(latest, now)
	case LimitAhead:
		return min(latest, now+min(killAfter, never/2))
	case TakenOver:
		return min(latest, now+takeoverGrace)
	}
	return latest
}

// WatchdogDeadlines returns when the watchdog process sends SIGTERM and SIGKILL. These times are
// slightly later than dlm's own, so that the watchdog acts only if dlm does not. After a loss, dlm has
// already sent SIGTERM, so the watchdog waits until SIGKILL is overdue.
func (m *Machine) WatchdogDeadlines() Deadlines {
	due, slack := m.lease.deadlines(), min(m.lease.span/50, 200*time.Millisecond)
	if m.phase == lost {
		return Deadlines{due.Kill + slack/2, due.Kill + slack}
	}
	return Deadlines{due.Term + slack, due.Kill + slack}
}
