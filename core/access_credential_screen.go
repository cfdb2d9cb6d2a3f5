package core

import (
	"time"

	dlmv1 "dlm/api/dlm/v1"
	"dlm/core/internal/permission"
	"dlm/core/internal/reject"
)

// This file has the checks of a Credential that the leader makes before it logs a request or answers a
// read. They change nothing. A token here is an access token or a JWT, and a session "remembers" the
// one that its owner used last. "New work" is a request that does more than use what its session
// already has. access_credential.go has the rules.

// checkVerified rejects new work under a JWT that is not verified. Clients retry REASON_OVERLOADED on the
// same connection, so their renewals are not disturbed.
func checkVerified(by Credential) reject.Rejection {
	var f reject.Rejection
	switch by.Key {
	case KeyVerified:
		return f
	case KeyMissing:
		f.Detail = reject.Messagef("the token of %q cannot be verified until the server has fetched its issuer's keys",
			permission.ClientName(by.Caller))
	case KeyRefused:
		f.Detail = reject.Messagef("the token of %q matches none of the keys last fetched from its issuer",
			permission.ClientName(by.Caller))
	case KeyForeign:
		f.Detail = reject.Messagef("the token of %q has an audience or an issuer (iss) that the server no longer accepts for new work",
			permission.ClientName(by.Caller))
	}
	f.Reason = dlmv1.Reason_REASON_OVERLOADED
	f.Limit = 1 // tells clients that sending less would not help
	return f
}

// checkCurrent rejects a token that may not start new work.
func (c *Core) checkCurrent(by Credential) reject.Rejection {
	if c.expired(by) {
		return c.checkExpiry(by)
	}
	return checkVerified(by)
}

// checkStranger keeps a workload (a client with a JWT) out of the log if no session remembers its
// token, and either the cluster does not know the workload, or the token is expired or unverified.
func (c *Core) checkStranger(by Credential) reject.Rejection {
	switch {
	case !permission.IsWorkload(by.Caller) || c.remembers(by.Caller):
		return reject.Rejection{}
	case !c.Knows(by.Caller):
		return c.authorize(by.Caller, permission.Need{Verb: permission.Any})
	}
	return c.checkCurrent(by)
}

// Screen rejects a request if the caller may not act for its session, if its token does not work for
// that session, or if checkStranger keeps the caller out of the log. Otherwise it returns nil.
func (c *Core) Screen(by Credential, r *dlmv1.Request) *dlmv1.Answer {
	s := c.sessions.byID[r.GetSession()]
	if s != nil && s.who == by.Caller {
		return nil
	}
	if a := c.Denied(by.Caller, r); a != nil {
		return a
	}
	if s != nil && !c.isForeign(s, by.Caller) {
		return c.rejectUnremembered(s, by, r)
	}
	f := c.checkStranger(by)
	if f.Reason == dlmv1.Reason_REASON_OK {
		return nil
	}
	if id := r.GetSession(); s == nil && id != 0 && id <= c.sessions.lastID {
		f = c.sessions.whyGone(id) // the holder must learn this, and it is final
	}
	a := rejectKeyed(r, f)
	if f.Reason != dlmv1.Reason_REASON_OVERLOADED {
		a.Index, a.Stamp = c.index, c.now
	}
	return a
}

// ScreenNew rejects new work under a JWT that is not verified. Call it only for a request that Lookup
// does not find. It leaves an expired token to Apply, whose rejection is final.
func (c *Core) ScreenNew(by Credential, r *dlmv1.Request) *dlmv1.Answer {
	if by.Key == KeyVerified || !startsWork(r) || c.expired(by) || c.RepeatsGrant(r) {
		return nil
	}
	return rejectKeyed(r, checkVerified(by))
}

// ScreenRead rejects a read under a token that may not start new work, unless the read concerns the
// caller's existing work (readsOwn). Otherwise it applies the permissions, with DeniedRead. nil means
// that Read has the answer.
func (c *Core) ScreenRead(by Credential, r *dlmv1.Read) *dlmv1.ReadAnswer {
	f := c.checkStranger(by)
	if f.Reason == dlmv1.Reason_REASON_OK {
		f = c.checkCurrent(by)
	}
	if f.Reason == dlmv1.Reason_REASON_OK {
		return c.DeniedRead(by.Caller, r)
	}
	if c.readsOwn(by.Caller, r) {
		return c.deniedOwnRead(by.Caller, r)
	}
	a := c.readAnswer(r)
	a.Reason, a.Detail, a.Limit = f.Reason, f.Detail.String(), f.Limit
	return a
}

// deniedOwnRead applies the permissions to a read that is allowed only because of readsOwn. That
// exception covers one lock, so the explanation of a wait must not show other locks, even those that
// the caller has permission to read.
func (c *Core) deniedOwnRead(caller string, r *dlmv1.Read) *dlmv1.ReadAnswer {
	op := r.GetGetLock()
	if op.GetExplain() && c.authorize(caller, c.needOfRead(caller, r)).Reason == dlmv1.Reason_REASON_OK {
		return c.readVisible(r, func(name string) bool { return name == op.Lock })
	}
	return c.DeniedRead(caller, r)
}

// readsOwn reports whether a read is part of the work of a session that remembers the caller's token.
func (c *Core) readsOwn(caller string, r *dlmv1.Read) bool {
	switch op := r.GetOp().(type) {
	case *dlmv1.Read_GetStatus, *dlmv1.Read_ListMembers:
		return c.remembers(caller)
	case *dlmv1.Read_ListHolds:
		s := c.sessions.byID[op.ListHolds.GetSession()]
		return s == nil || s.who == caller
	case *dlmv1.Read_GetLock:
		return c.usesLock(caller, op.GetLock.GetLock())
	case *dlmv1.Read_CheckToken:
		return c.usesLock(caller, op.CheckToken.GetLock())
	case *dlmv1.Read_WatchLocks:
		return c.usesLock(caller, op.WatchLocks.GetLock())
	case *dlmv1.Read_ListHistory:
		return c.usesLock(caller, op.ListHistory.GetLock())
	case *dlmv1.Read_ListPools:
		return c.usesLock(caller, op.ListPools.GetPool())
	case *dlmv1.Read_ReadFile:
		if f, exists := c.File(op.ReadFile.GetFile()); exists {
			return c.usesLock(caller, f.Lock)
		}
		return c.remembers(caller) // a holder may be about to create the file
	}
	return false
}

// usesLock reports whether a session that remembers the caller's token holds or awaits a lock.
func (c *Core) usesLock(caller, name string) bool {
	l := c.locks.byName[name]
	if l == nil || !c.remembers(caller) {
		return false
	}
	for h := range l.holds.All() {
		if h.session.who == caller {
			return true
		}
	}
	for w := range l.waiters.All() {
		if w.session.who == caller {
			return true
		}
	}
	return false
}

// MayQueueAgain reports whether the credential may still start new work one session TTL from now. If
// so, a client whose acquire is abandoned now can repeat it when it reconnects.
func (c *Core) MayQueueAgain(by Credential, session uint64) bool {
	if s := c.sessions.byID[session]; s != nil && by.UnixMillis != 0 {
		by.UnixMillis += s.ttl / uint64(time.Millisecond)
	}
	return c.checkCurrent(by).Reason == dlmv1.Reason_REASON_OK
}
