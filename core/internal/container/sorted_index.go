package container

import (
	"iter"
	"slices"

	"dlm/core/internal/invariant"
)

// SortedIndex keeps records sorted by a key, so that a search can start at any key. It is a sorted
// slice of sorted blocks, none of which is empty:
//
//	blocks:  [a b c d . . .] [e f . . . . .] [g h i j k l m]
//
// A lookup takes two binary searches. Adding or removing a record shifts part of one block. The
// memory is 8 to 16 bytes per record.
type SortedIndex[T, K any, O SortOrder[T, K]] struct {
	blocks []*block[T]
	spare  *block[T] // the last emptied block, so that adding and removing one record does not allocate
}

// SortOrder defines the records' keys and their order. Implementations are empty structs.
type SortOrder[T, K any] interface {
	Key(item *T) K
	Compare(item *T, key K) int
}

const blockSize = 255 // with its count, a block takes 2 KiB

type block[T any] struct {
	n     int
	items [blockSize]*T
}

func (b *block[T]) all() []*T { return b.items[:b.n] }

func (b *block[T]) insert(at int, item *T) {
	copy(b.items[at+1:b.n+1], b.items[at:b.n])
	b.items[at] = item
	b.n++
}

func (b *block[T]) remove(at int) {
	copy(b.items[at:], b.items[at+1:b.n])
	b.n--
	b.items[b.n] = nil
}

// moveFrom moves another block's items, from index at on, to the end of this block.
func (b *block[T]) moveFrom(from *block[T], at int) {
	b.n += copy(b.items[b.n:], from.items[at:from.n])
	clear(from.items[at:from.n])
	from.n = at
}

// find returns the block in which a key belongs, and the index in it of the first record whose key
// is not smaller.
func (o *SortedIndex[T, K, O]) find(key K) (block, at int) {
	if len(o.blocks) == 0 {
		return 0, 0
	}
	var by O
	low, high := 0, len(o.blocks)
	for low < high {
		if mid := (low + high) / 2; by.Compare(o.blocks[mid].items[0], key) <= 0 {
			low = mid + 1
		} else {
			high = mid
		}
	}
	block = max(low-1, 0)
	items := o.blocks[block].all()
	low, high = 0, len(items)
	for low < high {
		if mid := (low + high) / 2; by.Compare(items[mid], key) < 0 {
			low = mid + 1
		} else {
			high = mid
		}
	}
	return block, low
}

// Add inserts a record whose key is not present yet.
func (o *SortedIndex[T, K, O]) Add(item *T) {
	var by O
	i, at := o.find(by.Key(item))
	switch {
	case len(o.blocks) == 0:
		o.insertBlock(0)
	case o.blocks[i].n < blockSize: // the block has room
	case at == blockSize:
		// It belongs after a full block. Keys often arrive in order, so do not split that block.
		i, at = i+1, 0
		if i == len(o.blocks) || o.blocks[i].n == blockSize {
			o.insertBlock(i)
		}
	default: // split the full block
		const half = blockSize / 2
		o.insertBlock(i+1).moveFrom(o.blocks[i], half)
		if at > half {
			i, at = i+1, at-half
		}
	}
	o.blocks[i].insert(at, item)
}

// insertBlock adds an empty block at index i. The caller must put a record into it.
func (o *SortedIndex[T, K, O]) insertBlock(i int) *block[T] {
	b := o.spare
	o.spare = nil
	if b == nil {
		b = new(block[T])
	}
	o.blocks = slices.Insert(o.blocks, i, b)
	return b
}

// Remove deletes a record. It must be present, and its key must not have changed.
func (o *SortedIndex[T, K, O]) Remove(item *T) {
	var by O
	i, at := o.find(by.Key(item))
	b := o.blocks[i]
	b.remove(at)
	if o.shouldMerge(i) {
		b.moveFrom(o.blocks[i+1], 0)
		i, b = i+1, o.blocks[i+1]
	}
	if b.n == 0 {
		o.blocks = slices.Delete(o.blocks, i, i+1)
		o.spare = b
	}
}

// shouldMerge reports whether block i is nearly empty, and can absorb the next one with room to spare.
func (o *SortedIndex[T, K, O]) shouldMerge(i int) bool {
	n := o.blocks[i].n
	sparse := n > 0 && n < blockSize/4
	return sparse && i+1 < len(o.blocks) && n+o.blocks[i+1].n <= blockSize*3/4
}

// From iterates in order over the records whose key is not smaller than the given one. The loop body
// must not add or remove records.
func (o *SortedIndex[T, K, O]) From(key K) iter.Seq[*T] {
	return func(yield func(*T) bool) {
		i, at := o.find(key)
		for ; i < len(o.blocks); i, at = i+1, 0 {
			for _, item := range o.blocks[i].all()[at:] {
				if !yield(item) {
					return
				}
			}
		}
	}
}

// First returns the first record whose key is not smaller than the given one, or nil.
func (o *SortedIndex[T, K, O]) First(key K) *T {
	for item := range o.From(key) {
		return item
	}
	return nil
}

// Count returns the number of records with from <= key < to. It visits blocks, but no records.
func (o *SortedIndex[T, K, O]) Count(from, to K) int {
	first, skipped := o.find(from)
	last, n := o.find(to)
	for _, b := range o.blocks[first:last] {
		n += b.n
	}
	return n - skipped
}

// Check verifies the blocks, and returns the number of records.
func (o *SortedIndex[T, K, O]) Check(what string) (n int, err error) {
	var by O
	var last *T
	for i, b := range o.blocks {
		if b.n == 0 {
			return n, invariant.Broken("block %d of the %s index is empty", i, what)
		}
		for _, item := range b.all() {
			if last != nil && by.Compare(item, by.Key(last)) <= 0 {
				return n, invariant.Broken("the %s index has %v after %v", what, by.Key(item), by.Key(last))
			}
			last = item
			n++
		}
	}
	return n, nil
}
