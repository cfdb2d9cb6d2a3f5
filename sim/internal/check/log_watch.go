package check

import (
	"fmt"
	"slices"
	"strings"

	dlmv1 "dlm/api/dlm/v1"
)

// Matches reports whether a watch covers a lock.
func Matches(op *dlmv1.WatchLocks, name string) bool {
	return op.GetLock() == name || op.GetLock() == "" && strings.HasPrefix(name, op.GetPrefix())
}

// seen is the version as somebody sees it who watches.
func (v lockVersion) seen(op *dlmv1.WatchLocks) string {
	if op.GetHolders() {
		v.waits, v.delayed = nil, 0
	}
	return v.Describe()
}

// ChangedSince reports whether the lock changed after the watch's index, up to upTo.
func (k *logLock) ChangedSince(op *dlmv1.WatchLocks, upTo uint64) bool {
	before := lockVersion{}
	for _, v := range k.history {
		if v.index > op.GetAfter() && v.index <= upTo && v.seen(op) != before.seen(op) {
			return true
		}
		before = v
	}
	return false
}

// wrongWatch says what is wrong with what a watch was told: each lock as it is, and none left out that has changed.
func (l *LogChecker) wrongWatch(op *dlmv1.WatchLocks, a *dlmv1.ReadAnswer) string {
	if a.GetReason() != dlmv1.Reason_REASON_OK {
		return ""
	}
	l.w.Checked("G6 watch")
	told := map[string]bool{}
	for _, i := range a.GetLocks() {
		told[i.GetLock()] = true
		v := l.Lock(i.GetLock()).At(a.GetIndex())
		got := i
		if op.GetHolders() {
			got = &dlmv1.LockInfo{Lock: i.GetLock(), Holders: i.GetHolders(), Waiters: i.GetWaiters(), Permits: i.GetPermits()}
		}
		if want, have := v.seen(op), describeLock(got); want != have {
			return fmt.Sprintf("%q: %s; the log says: %s", i.GetLock(), have, want)
		}
	}
	switch {
	case a.GetWaits() || a.GetResume() > a.GetIndex() || a.GetResume() < op.GetAfter():
		return fmt.Sprintf("a watch that is to go on after position %d", a.GetResume())
	case a.GetAnew() && op.GetLock() != "" && !told[op.GetLock()]:
		return "nothing of the one lock that is watched"
	case a.GetAnew():
		return ""
	}
	i := slices.IndexFunc(l.Locks, func(k *logLock) bool {
		return Matches(op, k.Name) && !told[k.Name] && k.ChangedSince(op, a.GetResume())
	})
	if i >= 0 {
		return fmt.Sprintf("nothing of %q, which has changed after position %d", l.Locks[i].Name, op.GetAfter())
	}
	return ""
}
