package model

import (
	"cmp"
	"slices"
	"unicode"
	"unicode/utf8"

	dlmv1 "dlm/api/dlm/v1"
	"dlm/sim/internal/digest"
)

// checkLimit checks that a quantity which has just grown is within its limit.
func (l *Log) checkLimit(what string, n, limit uint64) {
	l.report.Checked("G10")
	if n > limit {
		l.report.Fail("G10", "position %d: there are %d %s, at most %d are allowed", l.Index, n, what, limit)
	}
}

// holdsAndWaits counts the session's holds, waiters and unacknowledged revocations.
func (l *Log) holdsAndWaits(s *Session) (n uint64) {
	n = uint64(len(s.unblocked))
	for _, k := range l.Locks {
		for _, h := range k.Holds {
			n += digest.Bit(h.Session == s.ID)
		}
		for _, w := range k.queue {
			n += digest.Bit(w.session == s.ID)
		}
	}
	return n
}

func (l *Log) usedLocks() (n uint64) {
	for _, k := range l.Locks {
		n += digest.Bit(k.Used())
	}
	return n
}

func (l *Log) liveFiles() (n uint64) {
	for _, f := range l.Files {
		n += digest.Bit(f.Died == 0)
	}
	return n
}

// wellFormed reports whether the names, sizes and durations in a request are valid.
func (l *Log) wellFormed(r *dlmv1.Request) bool {
	m := l.limits
	name := func(s string) bool { return validName(s, m.GetNameBytes()) }
	text := func(s string) bool { return uint64(len(s)) <= m.GetTextBytes() && utf8.ValidString(s) }
	switch op := r.GetOp().(type) {
	case *dlmv1.Request_Open:
		ttl := op.Open.GetTtlNanos()
		validTTL := ttl == 0 || ttl >= m.GetMinTtlNanos() && ttl <= m.GetMaxTtlNanos()
		return len(op.Open.GetKey()) == 16 && text(op.Open.GetLabel()) && validTTL
	case *dlmv1.Request_Attach:
		return len(op.Attach.GetKey()) == 16
	case *dlmv1.Request_Acquire:
		return withinLimits(op.Acquire, m) && consistentOptions(op.Acquire)
	case *dlmv1.Request_Cancel:
		return op.Cancel.GetSequence() > 0 && op.Cancel.GetSequence() < r.GetSequence()
	case *dlmv1.Request_Release:
		return name(op.Release.GetLock())
	case *dlmv1.Request_SetValue:
		return name(op.SetValue.GetLock()) && uint64(len(op.SetValue.GetValue())) <= m.GetValueBytes()
	case *dlmv1.Request_DisableHeld:
		return name(op.DisableHeld.GetLock())
	case *dlmv1.Request_ReportExit:
		return name(op.ReportExit.GetLock())
	case *dlmv1.Request_Renew:
		return name(op.Renew.GetLock()) && op.Renew.GetHoldLimitNanos() <= m.GetMaxHoldLimitNanos()
	case *dlmv1.Request_Revoke:
		return name(op.Revoke.GetLock()) && text(op.Revoke.GetWhy())
	case *dlmv1.Request_RevokeSession:
		return text(op.RevokeSession.GetWhy())
	case *dlmv1.Request_Append:
		return name(op.Append.GetFile()) && name(op.Append.GetLock()) &&
			uint64(len(op.Append.GetData())) <= m.GetAppendBytes()
	case *dlmv1.Request_Delete:
		return name(op.Delete.GetFile()) && name(op.Delete.GetLock())
	case *dlmv1.Request_SetLimits:
		n := Merged(m, op.SetLimits.GetLimits())
		return n.GetDefaultTtlNanos() >= n.GetMinTtlNanos() && n.GetDefaultTtlNanos() <= n.GetMaxTtlNanos()
	}
	return true
}

// withinLimits reports whether the names, the durations and the value of an acquire are valid.
func withinLimits(op *dlmv1.Acquire, limits *dlmv1.Limits) bool {
	invalid := func(name string) bool { return !validName(name, limits.GetNameBytes()) }
	if invalid(op.GetLock()) || slices.ContainsFunc(op.GetAlso(), invalid) {
		return false
	}
	return op.GetWaitNanos() <= limits.GetMaxWaitNanos() &&
		max(op.GetHoldLimitNanos(), op.GetMinHoldNanos()) <= limits.GetMaxHoldLimitNanos() &&
		op.GetLockDelayNanos() <= limits.GetMaxLockDelayNanos() &&
		uint64(len(op.GetValue())) <= limits.GetValueBytes()
}

func validName(s string, limit uint64) bool {
	if s == "" || uint64(len(s)) > limit || !utf8.ValidString(s) {
		return false
	}
	for _, c := range s {
		if unicode.IsControl(c) {
			return false
		}
	}
	return true
}

// Merged returns the limits after a change: non-zero fields replace the current ones.
func Merged(base, change *dlmv1.Limits) *dlmv1.Limits {
	return &dlmv1.Limits{
		Sessions:          cmp.Or(change.GetSessions(), base.GetSessions()),
		Locks:             cmp.Or(change.GetLocks(), base.GetLocks()),
		HoldsPerSession:   cmp.Or(change.GetHoldsPerSession(), base.GetHoldsPerSession()),
		WaitersPerLock:    cmp.Or(change.GetWaitersPerLock(), base.GetWaitersPerLock()),
		Window:            cmp.Or(change.GetWindow(), base.GetWindow()),
		NameBytes:         cmp.Or(change.GetNameBytes(), base.GetNameBytes()),
		ValueBytes:        cmp.Or(change.GetValueBytes(), base.GetValueBytes()),
		TextBytes:         cmp.Or(change.GetTextBytes(), base.GetTextBytes()),
		AppendBytes:       cmp.Or(change.GetAppendBytes(), base.GetAppendBytes()),
		Files:             cmp.Or(change.GetFiles(), base.GetFiles()),
		FileBytes:         cmp.Or(change.GetFileBytes(), base.GetFileBytes()),
		DefaultTtlNanos:   cmp.Or(change.GetDefaultTtlNanos(), base.GetDefaultTtlNanos()),
		MinTtlNanos:       cmp.Or(change.GetMinTtlNanos(), base.GetMinTtlNanos()),
		MaxTtlNanos:       cmp.Or(change.GetMaxTtlNanos(), base.GetMaxTtlNanos()),
		MaxWaitNanos:      cmp.Or(change.GetMaxWaitNanos(), base.GetMaxWaitNanos()),
		MaxHoldLimitNanos: cmp.Or(change.GetMaxHoldLimitNanos(), base.GetMaxHoldLimitNanos()),
		MaxLockDelayNanos: cmp.Or(change.GetMaxLockDelayNanos(), base.GetMaxLockDelayNanos()),
		DriftPpm:          cmp.Or(change.GetDriftPpm(), base.GetDriftPpm()),
	}
}
