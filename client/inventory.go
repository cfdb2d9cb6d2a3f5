package client

import (
	"context"
	"fmt"
	"maps"
	"slices"

	dlmv1 "dlm/api/dlm/v1"
	"dlm/internal/inventory"
)

// A SlotSpec is an entry of an inventory, the list of a pool's named slots. Readers of the pool see it,
// so it must have no secrets.
type SlotSpec struct {
	// Name is unique, and is not a number. Like an attribute's value, it has no commas or control
	// characters.
	Name string
	// Attributes have keys that match [a-z][a-z0-9_]*, other than name, number and dirty.
	Attributes map[string]string
	// Number is optional. By default, a new name gets the next number that the pool has never used.
	Number *uint64
}

// A SlotChange is what [Client.ApplyInventory] does to one slot. Before is nil for an added slot, and
// After for a removed one. Both are nil for a removed slot that had no name. Dirty is not set.
type SlotChange struct {
	Number        uint64
	Before, After *Slot
}

// Applied is the result of [Client.ApplyInventory].
type Applied struct {
	Changes []SlotChange
	// Rejected counts the waiters that were rejected because too few slots now match their selectors.
	Rejected uint64
}

// PoolPrune lets [Client.ApplyInventory] remove the slots that the inventory lacks.
func PoolPrune() PoolOption { return func(o *poolOptions) { o.prune = true } }

// PoolMerge makes [Client.ApplyInventory] change only the listed attributes of the listed slots, and add
// the slots that are new. An empty value removes an attribute. The cluster merges in one step, so
// concurrent merges lose nothing. Below log format 12, the call fails with [ErrUnsupported].
func PoolMerge() PoolOption { return func(o *poolOptions) { o.merge = true } }

// PoolNameHeld lets [Client.ApplyInventory] give a pool its first names while it has holders. Those
// holders know their slots only by number, so the inventory must give each name the number by which they
// know that slot.
func PoolNameHeld() PoolOption { return func(o *poolOptions) { o.nameHeld = true } }

// PoolDryRun makes [Client.ApplyInventory] return its result or error, but change nothing.
func PoolDryRun() PoolOption { return func(o *poolOptions) { o.dryRun = true } }

// ApplyInventory defines a pool of named slots, or replaces its inventory, in one change. A slot whose
// name remains keeps its number, and stays disabled if it was. New and changed slots are dirty (see
// [Slot]). [Client.GetPool] returns the inventory.
//
// It returns [ErrInUse] if it would change or remove a held slot: disable the slot, and wait for its
// release. While the whole pool is held exclusively, it may still change attributes, provided that all
// servers run release 0.11 or later.
func (c *Client) ApplyInventory(ctx context.Context, pool string, slots []SlotSpec, opts ...PoolOption) (Applied, error) {
	what := fmt.Sprintf("apply the inventory of %q", pool)
	op := &dlmv1.ChangePool{Pool: pool, Kind: dlmv1.ChangePool_KIND_APPLY}
	for _, s := range slots {
		message, err := s.message()
		if err != nil {
			return Applied{}, fmt.Errorf("client: %s: %w: slot %q: %w", what, ErrInvalid, s.Name, err)
		}
		op.Inventory = append(op.Inventory, message)
	}
	a, err := c.sendPoolChange(ctx, what, op, opts)
	if op.Merge {
		err = needsFormat12(err)
	}
	applied := Applied{Rejected: a.GetLength()}
	for _, x := range a.SlotChanges() {
		change := SlotChange{Number: x.Number, Before: slotOf(x.Number, x.Before), After: slotOf(x.Number, x.After)}
		applied.Changes = append(applied.Changes, change)
	}
	return applied, err
}

func (s SlotSpec) message() (m *dlmv1.ChangePool_Slot, err error) {
	if len(s.Attributes) > inventory.MaxAttributes {
		return nil, fmt.Errorf("it has %d attributes, at most %d are allowed", len(s.Attributes), inventory.MaxAttributes)
	}
	var attributes inventory.Attributes
	for _, key := range slices.Sorted(maps.Keys(s.Attributes)) {
		if attributes, err = attributes.With(key, s.Attributes[key]); err != nil {
			return nil, err
		}
	}
	m = &dlmv1.ChangePool_Slot{Name: s.Name, Attributes: string(attributes)}
	if s.Number != nil {
		m.Number = new(*s.Number)
	}
	return m, nil
}
