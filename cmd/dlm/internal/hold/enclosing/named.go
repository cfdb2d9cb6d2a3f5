package enclosing

import (
	"fmt"
	"slices"

	"dlm/client"
	"dlm/cmd/dlm/internal/cli/exit"
	"dlm/cmd/dlm/internal/view/lockview"
	"dlm/cmd/dlm/internal/view/output"
	"dlm/internal/inventory"
)

// This file divides a hold's named slots among nested `dlm lock` commands. See gate.go for entries and
// lenders.

// selectSlots returns the slots of a lender that match an entry's selector, or fails if they are too few.
func (g *gate) selectSlots(from admitted, e Entry) (slots []uint64, err error) {
	if len(from.named) == 0 {
		return nil, exit.Usagef("the enclosing 'dlm lock' got slots of %q without names, so --select cannot apply", g.lock)
	}
	if err := inventory.Selector(e.Selector).Check(); err != nil { // a newer dlm may have further operators
		return nil, exit.Usagef("the enclosing 'dlm lock' does not understand the selector: %w", err)
	}
	for number := range lockview.Matching(from.named, e.Selector).All() {
		slots = append(slots, uint64(number))
	}
	if uint64(len(slots)) < e.Weight {
		return nil, exit.Usagef("this command needs %s with %q, but the enclosing 'dlm lock' has %s of %q\n"+
			"Nested commands share the slots of the enclosing one, so give that one the --select",
			output.Count(int(e.Weight), "slot"), e.Selector,
			lockview.DescribeSlots(from.slots, lockview.SlotNames(from.named)), g.lock)
	}
	return slots, nil
}

// SeparateAdvice is appended to the error for a nested command that may want a slot of its own.
const SeparateAdvice = "For another kind of slot, nest a 'dlm lock' with --select and --separate: it gets a hold of its own"

// adviseSeparate adds SeparateAdvice to a refusal if the enclosing hold has named slots, but too few of
// them match the selector. It runs in the nested command, because the enclosing dlm sends its refusal
// without that advice.
func adviseSeparate(refusal error, e Entry, held []client.Slot) error {
	if e.Selector == "" || len(held) == 0 || lockview.Matching(held, e.Selector).Len() >= e.Weight {
		return refusal
	}
	return fmt.Errorf("%w\n%s", refusal, SeparateAdvice)
}

// lend returns the names and attributes of slots that a nested command gets. Later nested commands get
// these slots as dirty, because the gate does not learn how a command ends.
func (a admitted) lend(slots []uint64) (named []client.Slot) {
	for i, slot := range a.lendable {
		if slices.Contains(slots, slot.Number) {
			named = append(named, slot)
			a.lendable[i].Dirty = true
		}
	}
	return named
}

func (g *gate) namedSlotsOf(id uint64) []client.Slot {
	g.mu.Lock()
	defer g.mu.Unlock()
	return g.inside[id].named
}
