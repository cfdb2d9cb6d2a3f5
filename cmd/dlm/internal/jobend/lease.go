package jobend

import "time"

// DefaultKillAfter is the usual Config.KillAfter. It also applies when another process takes the
// session over.
const DefaultKillAfter = 2 * time.Second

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
	// TakenOver: another process has attached to the session.
	TakenOver
)

// Deadlines say when a job whose lease is not renewed gets SIGTERM and SIGKILL.
type Deadlines struct{ Term, Kill time.Duration }

// lease turns the end of a lease into deadlines.
type lease struct {
	span time.Duration // a full lease: TTL or hold limit
	// end is the last known end of the lease. It stops moving at a loss. The client learns of a
	// revocation before it learns of any later renewal, so the server blocks the lock until then.
	end time.Duration
	// limited: that end is the hold limit, and the session outlasts it.
	limited bool
}

func (l lease) deadlines() Deadlines {
	return Deadlines{
		Term: max(l.end-min(l.span/4, 10*time.Second), 1),
		Kill: max(l.end-min(l.span/20, 2*time.Second), 1),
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
	case TakenOver:
		return min(latest, now+DefaultKillAfter)
	}
	return latest
}

// leftoverDeadlines are the latest times for the signals to the leftovers of a normal exit.
func (m *Machine) leftoverDeadlines() Deadlines {
	if m.phase != exited || !m.lease.limited || m.awaitsNested {
		return Deadlines{never, never}
	}
	due := m.lease.deadlines()
	return Deadlines{due.Term, midpoint(due.Term, due.Kill)}
}

// deadlines are the lease's, but a hold limit becomes a loss only if leftovers survive their SIGKILL.
func (m *Machine) deadlines() Deadlines {
	due := m.lease.deadlines()
	if killed := m.leftoverDeadlines().Kill; killed != never {
		due.Term = midpoint(killed, due.Kill)
	}
	return due
}

func midpoint(from, to time.Duration) time.Duration { return from + (to-from)/2 }

// WatchdogDeadlines are slightly later than the lease's, so that the watchdog acts only if dlm does
// not. After a loss it has nothing to do before SIGKILL is overdue.
func (m *Machine) WatchdogDeadlines() Deadlines {
	due, slack := m.deadlines(), min(m.lease.span/50, 200*time.Millisecond)
	if m.phase == lost {
		return Deadlines{due.Kill + slack/2, due.Kill + slack}
	}
	return Deadlines{due.Term + slack, due.Kill + slack}
}
