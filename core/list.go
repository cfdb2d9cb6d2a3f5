package core

import "iter"

// list is an intrusive doubly linked list. Core iterates over lists and never over maps, whose order
// is random. An item can be in several lists; L selects the link that this one uses.
type list[T any, L linker[T]] struct {
	first, last *T
	n           int
}

// node is an item's link in one list.
type node[T any] struct{ prev, next *T }

// linker finds an item's link for one list. Implementations are empty structs, so they cost nothing. A
// pointer from each link to its item, or an offset in each list, would cost eight bytes.
type linker[T any] interface{ of(item *T) *node[T] }

func (l *list[T, L]) link(item *T) *node[T] {
	var by L
	return by.of(item)
}

// push appends the item at the end.
func (l *list[T, L]) push(item *T) {
	*l.link(item) = node[T]{prev: l.last}
	if l.last == nil {
		l.first = item
	} else {
		l.link(l.last).next = item
	}
	l.last = item
	l.n++
}

func (l *list[T, L]) remove(item *T) {
	at := l.link(item)
	switch {
	case l.n == 0:
		panic(broken("removing an item from an empty list"))
	case at.prev == nil && l.first != item:
		panic(broken("removing an item that has no predecessor, but is not the first of its list of %d", l.n))
	case at.next == nil && l.last != item:
		panic(broken("removing an item that has no successor, but is not the last of its list of %d", l.n))
	}
	if at.prev == nil {
		l.first = at.next
	} else {
		l.link(at.prev).next = at.next
	}
	if at.next == nil {
		l.last = at.prev
	} else {
		l.link(at.next).prev = at.prev
	}
	*at = node[T]{}
	l.n--
}

// head returns the first item, or nil.
func (l *list[T, L]) head() *T { return l.first }

// all iterates over the items in order. The loop body may remove the current item, but no other.
func (l *list[T, L]) all() iter.Seq[*T] {
	return func(yield func(*T) bool) {
		for item := l.first; item != nil; {
			next := l.link(item).next
			if !yield(item) {
				return
			}
			item = next
		}
	}
}
