package inventory

import (
	"errors"
	"fmt"
	"slices"
	"strings"
)

// Edit returns a new inventory that has exactly the wanted slots, which must have passed Check.
//
// A name keeps its number. New names get, in order, the slot numbers that were never used, and only
// then those of removed slots. So a client that knows slots by number rarely finds another device
// behind an old number.
func (v *Inventory) Edit(wanted []Slot) (*Inventory, error) {
	slots := slices.Clone(wanted)
	owners := make([]string, MaxSlots)
	for i := range slots {
		s := &slots[i]
		s.Name, s.Attributes = strings.Clone(s.Name), s.Attributes.sorted()
		if number, known := v.Find(s.Name); known {
			if s.Number != AnyNumber && s.Number != number {
				const format = "%q has the number %d, not %d; to renumber a slot, remove it first"
				return nil, fmt.Errorf(format, s.Name, number, s.Number)
			}
			s.Number = number
		}
		if s.Number == AnyNumber {
			continue
		}
		if other := owners[s.Number]; other != "" {
			return nil, fmt.Errorf("both %q and %q would have the number %d", other, s.Name, s.Number)
		}
		owners[s.Number] = s.Name
	}

	size, next := v.Size(), v.Size()%MaxSlots
	for i := range slots {
		s := &slots[i]
		if s.Number == AnyNumber {
			for owners[next] != "" {
				next = (next + 1) % MaxSlots
			}
			s.Number, owners[next] = next, s.Name
		}
		size = max(size, s.Number+1)
	}
	return New(slots, size), nil
}

// Merge is like Edit, but keeps the slots and the attributes that the changes do not list. An empty
// value removes an attribute. The changes must have passed Check.
func (v *Inventory) Merge(changes []Slot) (*Inventory, error) {
	wanted, unlisted := slices.Clone(changes), v.present
	for i, s := range wanted {
		var current Attributes
		if number, known := v.Find(s.Name); known {
			current = v.At(number).Attributes
			unlisted.Remove(number)
		}
		wanted[i].Attributes = current.merged(s.Attributes)
	}
	for number := range unlisted.All() {
		wanted = append(wanted, v.At(number))
	}
	if err := Check(wanted); err != nil {
		return nil, errAfterMerge(err)
	}
	return v.Edit(wanted)
}

// errAfterMerge drops the position from an error of Check, because the caller has not listed every slot.
func errAfterMerge(err error) error {
	if invalid, ok := errors.AsType[*SlotError](err); ok {
		err = invalid.Err
	}
	return fmt.Errorf("after the merge, %w", err)
}

// Diff lists how two inventories differ. A number that passes to another name is removed and added.
type Diff struct{ Added, Changed, Removed Set }

// Diff compares the inventory with a later one.
func (v *Inventory) Diff(later *Inventory) (d Diff) {
	var staying Set
	for n := range v.present.All() {
		before, after := v.At(n), later.At(n)
		if before.Name != after.Name {
			continue
		}
		staying.Add(n)
		if before != after {
			d.Changed.Add(n)
		}
	}
	d.Added, d.Removed = later.present.Without(staying), v.present.Without(staying)
	return d
}
