package core

import (
	dlmv1 "dlm/api/dlm/v1"
	"dlm/core/internal/permission"
	"dlm/core/internal/reject"
)

// Quotas keep one client from using up the cluster's capacity. They are lines of the permissions:
//
//	ci  quota  sessions=10 locks=1000 waiters=100 requests=500      each setting is optional
//	*   quota  sessions=100                                         for each client separately
//
// A quota covers all sessions of one authenticated client. Unauthenticated clients have none. Apply
// enforces the quotas of sessions, locks and waiters. The leader enforces the request rate, before it
// logs a request. Lowering a quota takes nothing away.

// unlimited is the quota of a client without limits. It must not be modified.
var unlimited permission.Quota

func (c *Core) quotaFor(caller string) *permission.Quota {
	if c.permissions == nil || caller == "" {
		return &unlimited
	}
	return c.permissions.table.QuotaOf(caller)
}

// RequestQuota returns a caller's name, how many requests and reads it may make per second, and the
// line of the permissions that says so. A rate of 0 means unlimited.
func (c *Core) RequestQuota(caller string) (who string, rate uint64, line int) {
	limit := c.quotaFor(caller).Requests
	return permission.ClientName(caller), limit.Max, limit.Line
}

// checkQuota rejects a request for one more of something if the client has reached its limit.
func checkQuota(caller string, has int, limit permission.QuotaLimit, what reject.Message) reject.Rejection {
	if limit.Max == 0 || uint64(has) < limit.Max {
		return reject.Rejection{}
	}
	return reject.Rejection{Reason: dlmv1.Reason_REASON_LIMIT, Limit: limit.Max, Detail: reject.Messagef(
		"%q has %d %s, and its quota is %d (line %d of the permissions)",
		permission.ClientName(caller), has, what, limit.Max, limit.Line)}
}

func (c *Core) checkSessionQuota(caller string) reject.Rejection {
	has := 0
	if u := c.sessions.usage[permission.ClientName(caller)]; u != nil {
		has = u.sessions
	}
	return checkQuota(caller, has, c.quotaFor(caller).Sessions, reject.Messagef("sessions"))
}

func (c *Core) checkWaiterQuota(s *session) reject.Rejection {
	if s.usage == nil {
		return reject.Rejection{}
	}
	return checkQuota(s.who, s.usage.waits, c.quotaFor(s.who).Waiters, reject.Messagef("waiting acquires"))
}

// checkLockQuota checks an acquire of l, which is nil if the lock is free.
func (c *Core) checkLockQuota(s *session, l *lock) reject.Rejection {
	limit := c.quotaFor(s.who).Locks
	if limit.Max == 0 {
		return reject.Rejection{}
	}
	has, what := c.locksCharged(s, l)
	return checkQuota(s.who, has, limit, what)
}

// locksCharged counts and describes what is charged to a client's lock quota when one of its sessions
// requests some locks (nil for a free one):
//
//   - Holds, including kept ones, and waiters, because each may become a hold at any time.
//   - Lost holds for as long as they take memory: until their lock-delay ends, even after their
//     session, and until their revocation is acknowledged.
//
// The lock-delay of a requested lock is not charged, so that a restarted client can wait for the lock
// that it has lost.
func (c *Core) locksCharged(s *session, requested ...*lock) (n int, what reject.Message) {
	inUse := reject.Messagef("locks (held or waited for)")
	if s.usage == nil {
		return 0, inUse
	}
	name := permission.ClientName(s.who)
	n = s.usage.holds + s.usage.waits + c.locks.kept.ofClient[name]
	lost := c.locks.delays[name] + s.usage.tombstones
	for _, l := range requested {
		if l != nil && l.delay != nil && l.delay.who == name {
			lost--
		}
	}
	if lost == 0 || c.before(quotasCountLosses) {
		return n, inUse
	}
	return n + lost, reject.Messagef("locks (held or waited for, and %d in lock-delay or revoked and not released)", lost)
}
