package sim

import (
	"errors"
	"slices"

	dlmv1 "dlm/api/dlm/v1"
	"dlm/client/engine"
	"dlm/core"
	"dlm/sim/internal/check"
)

// lossChecker checks what an engine sends after it has told the application that a hold is lost.
// The application may still be working then, and two mechanisms keep the next holder away from it:
//
//   - A lock-delay follows every loss. The engine must not turn an expiry by its own clock into a
//     Release or a Close that the server takes as voluntary.
//   - The engine gives up a guarded hold only when the guard has ended, however the hold was lost.
type lossChecker struct {
	w      *World
	guards []*hold
	losses []toldLoss
	// delays has the sessions that may have a hold with a lock-delay. When the lease of such a session
	// runs out, and the cluster accepts no Ending, its engine may leave it to expire.
	delays map[uint64]bool
}

// toldLoss is a loss that an application has heard of.
type toldLoss struct {
	session, instance uint64
	lock              string
	token             uint64
	guard             *hold // set if the hold was lost while guarded
	revoked           bool
}

// guard starts a guard on a hold, as Session.Do does, and returns the function that ends it.
func (x *lossChecker) guard(h *hold) (end func()) {
	c := h.a.c
	unguard := c.engine.Guard(h.session, h.current())
	if unguard == nil {
		return nil
	}
	x.guards = append(x.guards, h)
	return func() {
		x.guards = slices.DeleteFunc(x.guards, func(o *hold) bool { return o == h })
		x.losses = slices.DeleteFunc(x.losses, func(l toldLoss) bool { return l.guard == h })
		unguard(c.read())
	}
}

func (x *lossChecker) event(c *client, e *engine.Event) {
	if e.Kind != engine.EventLockLost {
		return
	}
	l := toldLoss{session: e.Session, instance: c.instances[e.Session], lock: e.Lock, token: e.Token}
	if errors.Is(e.Err, engine.ErrHoldLimit) || errors.Is(e.Err, engine.ErrExpired) {
		x.losses = append(x.losses, l)
	}
	l.revoked = errors.Is(e.Err, engine.ErrRevoked)
	for _, h := range x.guards {
		if h.a.c == c && h.session == l.session && h.instance == l.instance && c.follow(h.token).token == l.token {
			l.guard = h
			x.losses = append(x.losses, l)
		}
	}
}

// called takes a call of the application. Unlocking a guarded hold is its own statement that it has
// stopped.
func (x *lossChecker) called(k *call) {
	released := k.asked.op.GetRelease().GetToken()
	x.losses = slices.DeleteFunc(x.losses, func(l toldLoss) bool {
		return l.guard != nil && l.session == k.asked.session && l.token == released
	})
}

// sent takes a request that leaves a client.
func (x *lossChecker) sent(c *client, r *dlmv1.Request) {
	mayHaveDelay := r.GetAcquire().GetLockDelayNanos() > 0 || r.GetAttach().GetReplaces() > 0
	if mayHaveDelay && x.w.oldest() < core.Version5 {
		x.delays[r.GetSession()] = true
	}
	for _, h := range x.guards {
		own := h.a.c == c && h.session == r.GetSession() && h.instance == r.GetInstance()
		if own && r.GetClose() != nil {
			x.w.fail("G2", "client %d closes session %d, while its application still works under a guard", c.id, h.session)
		}
	}
	for _, l := range x.losses {
		ends := r.GetClose() != nil || r.GetRelease().GetToken() == l.token && r.GetRelease().GetLock() == l.lock
		if !ends || r.GetSession() != l.session || r.GetInstance() != l.instance {
			continue
		}
		h := x.w.logCheck.Lock(l.lock).Hold(l.token)
		if l.guard != nil && (l.revoked || h != nil) { // else the server has ended the hold already
			x.w.fail("G2", "client %d gives up the lost token %d of %q, while its application still works under a guard", c.id, l.token, l.lock)
			continue
		}
		x.w.checked("G1 lock-delay")
		if h != nil && h.Delay > 0 && !h.Revoked && !h.Kept() && !check.EndingOf(r, l.token).IsLoss() {
			x.w.fail("G1", "client %d has lost token %d of %q and gives it back as if voluntarily, which skips its lock-delay", c.id, l.token, l.lock)
		}
	}
}
