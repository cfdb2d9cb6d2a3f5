package sim

import (
	"slices"

	dlmv1 "dlm/api/dlm/v1"
)

// manner is how a hold has its lock, or an acquire wants it.
type manner struct {
	shared          bool
	permits, weight uint64 // 0 = the lock has none
}

func mannerOf(a *dlmv1.Acquire) manner {
	m := manner{shared: a.GetMode() == dlmv1.Mode_MODE_SHARED, permits: a.GetPermits(), weight: a.GetWeight()}
	if m.permits > 0 {
		m.weight = max(m.weight, 1)
	}
	return m
}

// admits says whether one more holder may have the lock beside those there are.
func (k *logLock) admits(m manner) bool {
	taken := m.weight
	for _, h := range k.holds {
		if !h.shared || !m.shared {
			return false
		}
		taken += h.weight
	}
	return taken <= m.permits || m.permits == 0
}

// named is the number of permits that those who share the lock, or wait to, have named; there may be nobody.
func (k *logLock) named() (permits uint64, some bool) {
	for _, h := range k.holds {
		if h.shared {
			return h.permits, true
		}
	}
	for _, w := range k.queue {
		if w.shared {
			return w.permits, true
		}
	}
	return 0, false
}

// otherPermits says whether the acquire would share the lock in another way than those who do.
func (k *logLock) otherPermits(m manner) bool {
	permits, some := k.named()
	return m.shared && some && permits != m.permits
}

func wellCounted(a *dlmv1.Acquire) bool {
	all := slices.Sorted(slices.Values(locksOf(a)))
	if len(slices.Compact(all)) <= len(a.GetAlso()) || a.GetReplaces() != 0 && (a.GetHoldLimitNanos() != 0 || a.GetSeveral() || len(a.GetAlso()) > 0) {
		return false
	}
	return a.GetWeight() <= a.GetPermits() && (a.GetPermits() == 0 || a.GetMode() == dlmv1.Mode_MODE_SHARED)
}

// asGranted checks that a client which was told of a hold has it in the manner that its application asked for.
func (l *logChecker) asGranted(lock string, token uint64, a *dlmv1.Acquire) {
	if h := l.lock(lock).hold(token); h != nil && h.manner != mannerOf(a) {
		l.w.Fail("G6", "an application that asked for %q as %+v has it under token %d as %+v", lock, mannerOf(a), token, h.manner)
	}
}

// handing is a lock that was released in favour of a session.
type handing struct{ session, token uint64 }

// taken says whether the answer is the grant that somebody was promised.
func (h *handing) taken(a *dlmv1.Answer, lock string) bool {
	mine := a.GetToken() == h.token || slices.ContainsFunc(a.GetHolds(), func(x *dlmv1.Hold) bool { return x.GetLock() == lock })
	if h.session == 0 || h.session != a.GetSession() || !mine {
		return false
	}
	*h = handing{}
	return true
}

// handOver checks who a lock was handed over to: whom its holder has named, if that one waits and could have it.
func (l *logChecker) handOver(k *logLock, op *dlmv1.Release, a *dlmv1.Answer) {
	if op.GetTo() == 0 {
		return
	}
	can := false
	for _, w := range k.queue {
		if w.session == op.GetTo() {
			can = !w.gone && (w.deadline == 0 || w.deadline > l.now) && l.nextButFor(k, w)
			break
		}
	}
	if can != (a.GetToken() != 0) {
		l.w.Fail("G7", "position %d: %q is released in favour of session %d, which could have it: %v; it is said to get token %d", l.index, k.name, op.GetTo(), can, a.GetToken())
	}
	if can {
		l.w.Checked("G7 handed over")
		k.handed = handing{op.GetTo(), a.GetToken()}
	}
}

// candidate is a session that waits for the lock; 0 = nobody does.
func (l *logChecker) candidate(lock string, which uint64) uint64 {
	if q := l.lock(lock).queue; len(q) > 0 {
		return q[which%uint64(len(q))].session
	}
	return 0
}
