package main

import (
	"context"
	"fmt"

	dlmv1 "dlm/api/dlm/v1"
	"dlm/client"
)

const maxAttributes = 32 // of a slot

// largePools of the large inventories reach the limit of named slots.
const largePools = dlmv1.MaxNamedSlots / dlmv1.MaxPoolSlots

// largeInventory has as many slots and attributes as a pool may have. Short texts take the most
// memory for their size.
func largeInventory() []client.SlotSpec {
	attributes := map[string]string{}
	for i := range maxAttributes {
		attributes[fmt.Sprint("a", i)] = "x"
	}
	slots := make([]client.SlotSpec, dlmv1.MaxPoolSlots)
	for i := range slots {
		slots[i] = client.SlotSpec{Name: fmt.Sprint("s", i), Attributes: attributes}
	}
	return slots
}

func preparePools(ctx context.Context, c *client.Client) error {
	slots := largeInventory()
	for i := range largePools {
		if _, err := c.ApplyInventory(ctx, fmt.Sprint("pool-", i), slots); err != nil {
			return err
		}
	}
	return nil
}
