package model

import (
	"slices"

	dlmv1 "dlm/api/dlm/v1"
)

// holdMode is the mode of a hold or an acquire.
type holdMode struct {
	shared          bool
	Permits, Weight uint64 // 0 unless the lock is a semaphore
	Selector        string
	evenDisabled    bool
}

func holdModeOf(a *dlmv1.Acquire) holdMode {
	m := holdMode{shared: a.GetMode() == dlmv1.Mode_MODE_SHARED, Permits: a.GetPermits(), Weight: a.GetWeight()}
	if a.GetPool() {
		m.Permits, m.Selector, m.evenDisabled = dlmv1.MaxPoolSlots, a.GetSelector(), a.GetEvenDisabled()
	}
	if m.Permits > 0 {
		m.Weight = max(m.Weight, 1)
	}
	return m
}

// admits reports whether a hold in this mode is compatible with the current holds.
func (k *lockState) admits(m holdMode) bool {
	taken := m.Weight
	for _, h := range k.Holds {
		if !h.shared || !m.shared {
			return false
		}
		taken += h.Weight
	}
	if k.pool != nil {
		return k.hasFreeSlots(m)
	}
	return taken <= m.Permits || m.Permits == 0
}

// declaredPermits returns the number of permits that the lock's shared holders or waiters have declared, and
// whether there is any such holder or waiter.
func (k *lockState) declaredPermits() (permits uint64, some bool) {
	for _, h := range k.Holds {
		if h.shared {
			return h.Permits, true
		}
	}
	for _, w := range k.queue {
		if w.shared {
			return w.Permits, true
		}
	}
	return 0, false
}

// requiredPermits is like declaredPermits, but includes a holder that has upgraded.
func (k *lockState) requiredPermits() (permits uint64, some bool) {
	permits, some = k.declaredPermits()
	for _, h := range k.Holds {
		if h.Suspended.Permits > 0 && !h.Revoked {
			permits, some = h.Suspended.Permits, true
		}
	}
	return permits, some
}

// otherPermits reports whether a shared acquire disagrees on the number of permits with the lock's
// other users.
func (k *lockState) otherPermits(m holdMode) bool {
	permits, some := k.requiredPermits()
	return k.pool == nil && m.shared && some && permits != m.Permits
}

// consistentOptions reports whether the options of an acquire can be combined.
func consistentOptions(a *dlmv1.Acquire) bool {
	all := slices.Sorted(slices.Values(LocksOf(a)))
	if len(slices.Compact(all)) <= len(a.GetAlso()) {
		return false // it names a lock twice
	}
	if a.GetReplaces() != 0 && (a.GetHoldLimitNanos() != 0 || a.GetSeveral() || len(a.GetAlso()) > 0) {
		return false
	}
	if a.GetPool() && a.GetPermits() != 0 {
		return false
	}
	m := holdModeOf(a)
	return m.Weight <= m.Permits && (m.Permits == 0 || m.shared)
}

// AsGranted checks that a hold reported to a client has the mode that its application asked for.
func (l *Log) AsGranted(lock string, token uint64, a *dlmv1.Acquire) {
	if h := l.Lock(lock).Hold(token); h != nil && h.holdMode != holdModeOf(a) {
		l.report.Fail("G6", "an application that asked for %q as %+v has it under token %d as %+v",
			lock, holdModeOf(a), token, h.holdMode)
	}
}

// handOverTarget records that a lock was released in favor of a session.
type handOverTarget struct{ session, token uint64 }

// complete reports whether a response is the grant of the pending handover, and if so clears it.
func (h *handOverTarget) complete(a *dlmv1.Answer, lock string) bool {
	mine := a.GetToken() == h.token || slices.ContainsFunc(a.GetHolds(), func(x *dlmv1.Hold) bool {
		return x.GetLock() == lock
	})
	if h.session == 0 || h.session != a.GetSession() || !mine {
		return false
	}
	*h = handOverTarget{}
	return true
}

// handOver checks that a release hands the lock to the named session exactly if that session waits
// for it and can have it.
func (l *Log) handOver(k *lockState, released *holdState, op *dlmv1.Release, a *dlmv1.Answer) {
	if op.GetTo() == 0 {
		return
	}
	can := false
	k.handedSlots = k.occupies(released)
	for _, w := range k.queue {
		if w.session == op.GetTo() {
			can = l.mayUse(k.Name) && w.active(l.Now) && l.grantableSkipping(k, w)
			break
		}
	}
	if can != (a.GetToken() != 0) {
		l.report.Fail("G7",
			"position %d: %q is released in favour of session %d, which could have it: %v; it is said to get token %d",
			l.Index, k.Name, op.GetTo(), can, a.GetToken())
	}
	if can {
		l.report.Checked("G7 handed over")
		k.handed = handOverTarget{op.GetTo(), a.GetToken()}
	}
	if !can || !k.pool.named() {
		k.handedSlots = nil
	}
}

// Candidate returns a session that waits for the lock, or 0.
func (l *Log) Candidate(lock string, which uint64) uint64 {
	if q := l.Lock(lock).queue; len(q) > 0 {
		return q[which%uint64(len(q))].session
	}
	return 0
}
