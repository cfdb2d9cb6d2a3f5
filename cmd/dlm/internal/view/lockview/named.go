package lockview

import (
	"cmp"
	"maps"
	"slices"
	"strconv"
	"strings"

	dlmv1 "dlm/api/dlm/v1"
	"dlm/client"
	"dlm/cmd/internal/human"
	"dlm/internal/inventory"
)

// NamedSlot is a client.Slot of a hold as printed.
type NamedSlot struct {
	Number     uint64            `json:"number" doc:"slot number"`
	Name       string            `json:"name" doc:"slot name"`
	Attributes map[string]string `json:"attributes" doc:"its attributes"`
	Dirty      bool              `json:"dirty" doc:"true unless the previous holder released it as clean"`
}

// SlotNames returns the names of slots, in their order.
func SlotNames(slots []client.Slot) (names []string) {
	for _, slot := range slots {
		names = append(names, slot.Name)
	}
	return names
}

// DescribeAttributes lists attributes as a selector would, or returns "-".
func DescribeAttributes(attributes map[string]string) string {
	var pairs []string
	for _, key := range slices.Sorted(maps.Keys(attributes)) {
		pairs = append(pairs, key+"="+attributes[key])
	}
	return human.Printable(cmp.Or(strings.Join(pairs, ","), "-"))
}

// Selected returns the slots that a selector matches, in their order.
func Selected(slots []client.Slot, selector string) []client.Slot {
	matches := Matching(slots, selector)
	return slices.DeleteFunc(slices.Clone(slots), func(slot client.Slot) bool { return !matches.Has(slot.Number) })
}

// Matching returns those of the slots that a selector allows.
func Matching(slots []client.Slot, selector string) (matches inventory.Set) {
	for _, slot := range slots {
		var attributes inventory.Attributes
		for key, value := range slot.Attributes {
			attributes, _ = attributes.With(key, value) // the server has validated them
		}
		if inventory.Selector(selector).Matches(inventory.Slot{Name: slot.Name, Attributes: attributes}) {
			matches.Add(int(slot.Number))
		}
	}
	return matches
}

// HasSlot reports whether ranges include a slot, which a user has given by its name or its number.
func HasSlot(ranges []*dlmv1.SlotRange, slot string) bool {
	number, err := strconv.ParseUint(slot, 10, 64)
	return slices.ContainsFunc(ranges, func(r *dlmv1.SlotRange) bool {
		if err != nil {
			return r.GetNamed().GetName() == slot
		}
		return r.GetFirst() <= number && number-r.GetFirst() < r.GetCount()
	})
}
