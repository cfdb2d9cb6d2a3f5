package container

import (
	"iter"
	"strings"
)

// Ordered keeps records sorted by name, so that a page of a listing can start at any name.
type Ordered[T any, N Namer[T]] struct {
	SortedIndex[T, string, byName[T, N]]
}

// Namer returns a record's name. Implementations are empty structs.
type Namer[T any] interface{ Name(item *T) string }

type byName[T any, N Namer[T]] struct{}

var _ SortOrder[int, string] = byName[int, Namer[int]]{}

func (byName[T, N]) Key(item *T) string {
	var by N
	return by.Name(item)
}

func (o byName[T, N]) Compare(item *T, name string) int { return strings.Compare(o.Key(item), name) }

// Page returns at most n records whose names have the prefix and sort after the name `after`. It adds
// the number of records that it examined to scanned.
func (o *Ordered[T, N]) Page(prefix, after string, n int, scanned *uint64) []*T {
	var by N
	var items []*T
	for item := range o.From(max(prefix, after)) {
		*scanned++
		name := by.Name(item)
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

// In iterates in order over the records whose names are in the set.
func (o *Ordered[T, N]) In(names NameSet) iter.Seq[*T] {
	return func(yield func(*T) bool) {
		var by N
		for _, r := range names {
			for item := range o.From(r.From) {
				if by.Name(item) >= r.To {
					break
				}
				if !yield(item) {
					return
				}
			}
		}
	}
}
