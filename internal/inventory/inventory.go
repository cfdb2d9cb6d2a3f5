// Package inventory describes the named slots of a pool: which names and attributes are valid, which
// slots a selector matches, and how a new list of slots gets its numbers. It knows nothing of locks.
//
// The lock table applies log entries with it, so a change of any rule needs a new batch version.
package inventory

import (
	"cmp"
	"iter"
	"slices"
	"strings"
)

// Inventory is the slots of one pool, with an index for selectors. It is never modified.
type Inventory struct {
	slots   []Slot // by number; a number without a name is vacant
	present Set
	values  index // the names, and the attributes that are not empty
	numbers index // the numeric values among them, for ">=" and "<", as sortableNumber encodes them
	bytes   int
}

// index is sorted by compareEntries.
type index []entry

// entry says that a slot has a value.
type entry struct {
	key, value string
	number     int
}

func compareEntries(a, b entry) int {
	return cmp.Or(strings.Compare(a.key, b.key), strings.Compare(a.value, b.value), a.number-b.number)
}

// New indexes slots that have passed Check. Their numbers must be below size.
func New(slots []Slot, size int) *Inventory {
	v := &Inventory{slots: make([]Slot, size)}
	for _, s := range slots {
		v.slots[s.Number] = s
		v.present.Add(s.Number)
		v.bytes += s.bytes()
		v.add(entry{nameKey, s.Name, s.Number})
		for key, value := range s.Attributes.All() {
			if value != "" {
				v.add(entry{key, value, s.Number})
			}
		}
	}
	slices.SortStableFunc(v.values, compareEntries)
	slices.SortStableFunc(v.numbers, compareEntries)
	return v
}

func (v *Inventory) add(e entry) {
	v.values = append(v.values, e)
	if sortable, ok := sortableNumber(e.value); ok {
		v.numbers = append(v.numbers, entry{e.key, sortable, e.number})
	}
}

// Size is one more than the highest number that has ever been in use.
func (v *Inventory) Size() int { return len(v.slots) }

// Present returns the numbers that have a slot.
func (v *Inventory) Present() Set { return v.present }

// Bytes is the length of all names and attributes.
func (v *Inventory) Bytes() int { return v.bytes }

// At returns the slot with a number. Its name is empty if there is none.
func (v *Inventory) At(number int) Slot {
	if number >= len(v.slots) {
		return Slot{}
	}
	return v.slots[number]
}

// Find returns the number of a name.
func (v *Inventory) Find(name string) (number int, found bool) {
	for e := range v.values.from(nameKey, name) {
		return e.number, e.value == name
	}
	return 0, false
}

// Select returns the slots that a valid selector matches.
func (v *Inventory) Select(selector Selector) Set {
	matches := v.present
	for t := range selector.terms() {
		matches = matches.And(v.meeting(t))
	}
	return matches
}

func (v *Inventory) meeting(t term) Set {
	switch t.op {
	case equal:
		return v.withValue(t.key, t.value)
	case unequal:
		return v.present.Without(v.withValue(t.key, t.value))
	case atLeast:
		return v.withAtLeast(t.key, t.value)
	}
	return v.withAtLeast(t.key, "0").Without(v.withAtLeast(t.key, t.value))
}

func (v *Inventory) withAtLeast(key, bound string) (found Set) {
	sortable, _ := sortableNumber(bound)
	for e := range v.numbers.from(key, sortable) {
		found.Add(e.number)
	}
	return found
}

func (v *Inventory) withValue(key, value string) Set {
	var found Set
	for e := range v.values.from(key, value) {
		if value != "" && e.value != value {
			break
		}
		found.Add(e.number)
	}
	if value == "" { // found has the slots with any other value
		return v.present.Without(found)
	}
	return found
}

// from yields the entries of a key, from a value on.
func (x index) from(key, value string) iter.Seq[entry] {
	return func(yield func(entry) bool) {
		first, _ := slices.BinarySearchFunc(x, entry{key, value, 0}, compareEntries)
		for _, e := range x[first:] {
			if e.key != key || !yield(e) {
				return
			}
		}
	}
}
