package core

import (
	"iter"
	"slices"
	"strings"

	"dlm/core/internal/container"
	"dlm/core/internal/invariant"
)

// lockIndex lists locks by name. Keeping every lock sorted would add two index updates to each acquire
// and release, and most locks are soon free again. So a lock is indexed only once maxRecent newer
// locks exist. A listing scans the recent locks, which are the end of lockTable.order:
//
//	lockTable.order:  indexed, ..., indexed, firstRecent, ..., newest
type lockIndex struct {
	sorted      container.Ordered[lock, lockByName]
	firstRecent *lock // nil if all locks are indexed
	recent      int   // how many locks are not indexed
}

// maxRecent trades the cost of a listing against the cost of indexing short-lived locks.
const maxRecent = 2048

type lockByName struct{}

func (lockByName) Name(l *lock) string { return l.name }

// added must be called after a lock is appended to lockTable.order.
func (x *lockIndex) added(l *lock) {
	if x.firstRecent == nil {
		x.firstRecent = l
	}
	x.recent++
	if x.recent > maxRecent {
		oldest := x.firstRecent
		x.firstRecent = oldest.link.Next
		x.recent--
		oldest.indexed = true
		x.sorted.Add(oldest)
	}
}

// willRemove must be called before a lock is removed from lockTable.order.
func (x *lockIndex) willRemove(l *lock) {
	if l.indexed {
		x.sorted.Remove(l)
		return
	}
	if x.firstRecent == l {
		x.firstRecent = l.link.Next
	}
	x.recent--
}

// page returns, in order, at most n locks whose names have the prefix and sort after the name `after`.
// It covers both indexed and recent locks.
func (x *lockIndex) page(prefix, after string, n int, scanned *uint64) []*lock {
	locks := x.sorted.Page(prefix, after, n, scanned)
	indexed := len(locks)
	full := indexed == n
	for l := x.firstRecent; l != nil; l = l.link.Next {
		*scanned++
		beyondPage := full && l.name >= locks[n-1].name
		if l.name > after && !beyondPage && strings.HasPrefix(l.name, prefix) {
			locks = append(locks, l)
		}
	}
	if len(locks) > indexed {
		slices.SortFunc(locks, func(a, b *lock) int { return strings.Compare(a.name, b.name) })
	}
	return locks[:min(n, len(locks))]
}

// in iterates in order over the locks whose names are in the set, whether indexed or recent.
func (x *lockIndex) in(names container.NameSet, scanned *uint64) iter.Seq[*lock] {
	return func(yield func(*lock) bool) {
		recent := x.recentIn(names, scanned)
		slices.SortFunc(recent, func(a, b *lock) int { return strings.Compare(a.name, b.name) })
		for l := range x.sorted.In(names) {
			for ; len(recent) > 0 && recent[0].name < l.name; recent = recent[1:] {
				if !yield(recent[0]) {
					return
				}
			}
			if !yield(l) {
				return
			}
		}
		slices.Values(recent)(yield)
	}
}

// count returns the number of locks whose names are in the set.
func (x *lockIndex) count(names container.NameSet, scanned *uint64) int {
	n := len(x.recentIn(names, scanned))
	for _, r := range names {
		n += x.sorted.Count(r.From, r.To)
	}
	return n
}

func (x *lockIndex) recentIn(names container.NameSet, scanned *uint64) (locks []*lock) {
	for l := x.firstRecent; l != nil; l = l.link.Next {
		if names.Has(l.name) {
			locks = append(locks, l)
		}
	}
	*scanned += uint64(x.recent)
	return locks
}

// check verifies that each lock of the table is either indexed or recent.
func (x *lockIndex) check(t *lockTable) error {
	indexed, err := x.sorted.Check("lock")
	if err != nil {
		return err
	}
	recent := 0
	for l := x.firstRecent; l != nil; l = l.link.Next {
		if l.indexed {
			return invariant.Broken("lock %q is indexed, but an older lock is not", l.name)
		}
		recent++
	}
	switch {
	case recent != x.recent:
		return invariant.Broken("%d recent locks are counted as %d", recent, x.recent)
	case recent > maxRecent:
		return invariant.Broken("%d locks are not indexed, but the limit is %d", recent, maxRecent)
	case indexed+recent != t.order.Len:
		return invariant.Broken("%d indexed and %d recent locks, but the table has %d", indexed, recent, t.order.Len)
	}
	return nil
}
