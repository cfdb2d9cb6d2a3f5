package container

import (
	"iter"

	"dlm/core/internal/invariant"
)

// List is an intrusive doubly linked list. Core iterates over lists and never over maps, whose order
// is random. An item can be in several lists; L selects the link that this one uses.
type List[T any, L Linker[T]] struct {
	First, Last *T
	Len         int
}

// Node is an item's link in one list.
type Node[T any] struct{ Prev, Next *T }

// Linker finds an item's link for one list. Implementations are empty structs, so they cost nothing. A
// pointer from each link to its item, or an offset in each list, would cost eight bytes.
type Linker[T any] interface{ Of(item *T) *Node[T] }

func (l *List[T, L]) Link(item *T) *Node[T] {
	var by L
	return by.Of(item)
}

// Push appends the item at the end.
func (l *List[T, L]) Push(item *T) {
	*l.Link(item) = Node[T]{Prev: l.Last}
	if l.Last == nil {
		l.First = item
	} else {
		l.Link(l.Last).Next = item
	}
	l.Last = item
	l.Len++
}

func (l *List[T, L]) Remove(item *T) {
	at := l.Link(item)
	switch {
	case l.Len == 0:
		panic(invariant.Broken("removing an item from an empty list"))
	case at.Prev == nil && l.First != item:
		panic(invariant.Broken("removing an item that has no predecessor, but is not the first of its list of %d", l.Len))
	case at.Next == nil && l.Last != item:
		panic(invariant.Broken("removing an item that has no successor, but is not the last of its list of %d", l.Len))
	}
	if at.Prev == nil {
		l.First = at.Next
	} else {
		l.Link(at.Prev).Next = at.Next
	}
	if at.Next == nil {
		l.Last = at.Prev
	} else {
		l.Link(at.Next).Prev = at.Prev
	}
	*at = Node[T]{}
	l.Len--
}

// Head returns the first item, or nil.
func (l *List[T, L]) Head() *T { return l.First }

// All iterates over the items in order. The loop body may remove the current item, but no other.
func (l *List[T, L]) All() iter.Seq[*T] {
	return func(yield func(*T) bool) {
		for item := l.First; item != nil; {
			next := l.Link(item).Next
			if !yield(item) {
				return
			}
			item = next
		}
	}
}
