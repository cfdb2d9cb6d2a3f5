package model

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

// describeFor describes the part of the lock's state that a watch reports.
func (v lockVersion) describeFor(op *dlmv1.WatchLocks) string {
	if op.GetHolders() {
		v.waits, v.delayed = nil, 0
	}
	return v.Describe()
}

// ChangedSince reports whether the lock changed after the watch's index, up to upTo.
func (k *lockState) ChangedSince(op *dlmv1.WatchLocks, upTo uint64) bool {
	before := lockVersion{}
	for _, v := range k.history {
		if v.index > op.GetAfter() && v.index <= upTo && v.describeFor(op) != before.describeFor(op) {
			return true
		}
		before = v
	}
	return false
}

// wrongWatch describes what is wrong with the response to a watch, or returns "". The response must
// show each lock correctly, and omit none that has changed.
func (l *Log) wrongWatch(op *dlmv1.WatchLocks, a *dlmv1.ReadAnswer) string {
	if a.GetReason() != dlmv1.Reason_REASON_OK {
		return ""
	}
	l.report.Checked("G6 watch")
	told := map[string]bool{}
	for _, i := range a.GetLocks() {
		told[i.GetLock()] = true
		v := l.Lock(i.GetLock()).At(a.GetIndex())
		got := i
		if op.GetHolders() {
			got = &dlmv1.LockInfo{
				Lock: i.GetLock(), Holders: i.GetHolders(), Waiters: i.GetWaiters(), Permits: i.GetPermits(),
				Pool: i.GetPool(),
			}
		}
		if want, have := v.describeFor(op), describeLock(got); want != have {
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
	i := slices.IndexFunc(l.Locks, func(k *lockState) bool {
		return Matches(op, k.Name) && !told[k.Name] && k.ChangedSince(op, a.GetResume())
	})
	if i >= 0 {
		return fmt.Sprintf("nothing of %q, which has changed after position %d", l.Locks[i].Name, op.GetAfter())
	}
	return ""
}
