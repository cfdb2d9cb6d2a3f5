package core

import (
	"slices"
	"strings"
)

// lockNames lets pages of locks begin anywhere in the order of names. To keep every name in order would cost each pair of acquire and
// release two changes, and most locks are free again soon. So only those are in order that have seen some newer ones come; a page looks
// through the others.
//
//	lockTable.order:  settled, ... , settled, fresh -> , ... , the newest
type lockIndex struct {
	settled ordered[lock, lockByName]
	fresh   *lock // the first of lockTable.order that is not settled; nil = all are
	n       int   // how many are not
}

// freshMost is how many locks may be out of order. More would make pages dearer, less would bring locks into order that are about to go.
const freshMost = 2048

type (
	lockByName struct{}
	fileByName struct{}
)

func (lockByName) name(l *lock) string { return l.name }
func (fileByName) name(f *file) string { return f.Name }

// added takes note of the newest lock, which is in the table's order already.
func (x *lockIndex) added(l *lock) {
	if x.fresh == nil {
		x.fresh = l
	}
	x.n++
	if x.n > freshMost {
		first := x.fresh
		x.fresh = first.link.next
		x.n--
		first.indexed = true
		x.settled.add(first)
	}
}

// leaves is called before a lock is taken out of the table's order.
func (x *lockIndex) willRemove(l *lock) {
	if l.indexed {
		x.settled.remove(l)
		return
	}
	if x.fresh == l {
		x.fresh = l.link.next
	}
	x.n--
}

// page returns at most n locks in order of name whose names begin with prefix and lie behind `after`. seen counts the locks that it
// looks at.
func (x *lockIndex) page(prefix, after string, n int, seen *uint64) []*lock {
	locks := behind(&x.settled, prefix, after, n, seen)
	last := ""
	if len(locks) == n {
		last = locks[n-1].name
	}
	settled := len(locks)
	for l := x.fresh; l != nil; l = l.link.next {
		*seen++
		if l.name > after && (last == "" || l.name < last) && strings.HasPrefix(l.name, prefix) {
			locks = append(locks, l)
		}
	}
	if len(locks) > settled {
		slices.SortFunc(locks, func(a, b *lock) int { return strings.Compare(a.name, b.name) })
	}
	return locks[:min(n, len(locks))]
}

// behind returns at most n records whose names begin with prefix and lie behind `after`.
func behind[T any, N namer[T]](all *ordered[T, N], prefix, after string, n int, seen *uint64) []*T {
	var by N
	var items []*T
	for item := range all.from(max(prefix, after)) {
		*seen++
		name := by.name(item)
		if name == after {
			continue
		}
		if len(items) == n || !strings.HasPrefix(name, prefix) {
			break
		}
		items = append(items, item)
	}
	return items
}

// check compares the order of names with the table.
func (x *lockIndex) check(t *lockTable) error {
	settled, err := x.settled.check("lock")
	if err != nil {
		return err
	}
	fresh := 0
	for l := x.fresh; l != nil; l = l.link.next {
		if l.indexed {
			return broken("the lock %q is settled behind one that is not", l.name)
		}
		fresh++
	}
	if fresh != x.n || x.n > freshMost || settled+fresh != t.order.n {
		return broken("of %d locks %d are settled, %d fresh, counted as %d", t.order.n, settled, fresh, x.n)
	}
	return nil
}
