package web

import (
	"encoding/json"
	"maps"

	dlmv1 "dlm/api/dlm/v1"
	"dlm/internal/inventory"
)

// slotDescription is what an inventory says about a slot.
type slotDescription struct {
	Name       string     `json:"name" doc:"Slot name."`
	Attributes attributes `json:"attributes" doc:"The slot's attributes. Empty in the history."`
}

type namedSlot struct {
	Number uint64 `json:"number" doc:"Slot number."`
	slotDescription
	Dirty bool `json:"dirty" doc:"True unless the last holder released the slot as clean, and it has since been neither enabled nor given other attributes. A hold has the mark from before its grant."`
}

// attributes holds a slot's attributes in the lock table's text form, without copying them. They become
// a JSON object only when the response is written.
type attributes inventory.Attributes

// MarshalJSON implements json.Marshaler.
func (a attributes) MarshalJSON() ([]byte, error) {
	return json.Marshal(maps.Collect(inventory.Attributes(a).All()))
}

// descriptionOf returns nil for a slot without a name.
func descriptionOf(s *dlmv1.NamedSlot) *slotDescription {
	if s == nil {
		return nil
	}
	return &slotDescription{s.GetName(), attributes(s.GetAttributes())}
}

// namedSlotsOf returns nil for slots without names.
func namedSlotsOf(ranges []*dlmv1.SlotRange) []namedSlot {
	if !dlmv1.HasNames(ranges) {
		return nil
	}
	slots := make([]namedSlot, len(ranges))
	for i, r := range ranges {
		slots[i] = namedSlot{r.GetFirst(), *descriptionOf(r.GetNamed()), r.GetNamed().GetDirty()}
	}
	return slots
}

// namedBytes estimates the size of slots, in memory or in JSON.
func namedBytes(slots []namedSlot) (bytes int) {
	const overhead = 64
	for _, s := range slots {
		bytes += overhead + len(s.Name) + len(s.Attributes)
	}
	return bytes
}

// addSelector adds a selector to an acquire, with the options that it implies. selector may be nil.
func addSelector(op *dlmv1.Acquire, selector *string, asked mode) error {
	switch {
	case selector == nil:
		return nil
	case *selector == "": // probably an unset variable
		return invalid("the selector is empty; for any slot, leave it out, and set pool and mode shared")
	case asked == modeExclusive:
		return invalid("a selector takes slots, so it cannot be combined with mode exclusive, which takes the whole pool")
	}
	op.Selector, op.Pool, op.Mode = *selector, true, dlmv1.Mode_MODE_SHARED
	return nil
}
