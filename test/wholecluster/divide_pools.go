package wholecluster

import (
	"context"
	"fmt"
	"slices"
	"time"

	"dlm/client"
)

// changePool adds, pauses or resumes a tenant in each fleet. That may move one other partition, because the
// oldest workers have the remainder.
func (w *world) changePool(v variant) {
	d := w.division
	number := w.rng.IntN(d.partitions)
	isAdded := v == slotAdded || d.inService() == 1 && !d.disabled[number]
	w.judgeChange(0, func() int {
		d.mu.Lock()
		if isAdded {
			d.partitions++
		} else {
			d.disabled[number] = !d.disabled[number]
		}
		d.changed = time.Now()
		d.mu.Unlock()
		w.applyPools()
		return d.fleets
	})
	w.count("partitions: changes of the pool judged")
}

func tenantName(number int) string { return fmt.Sprint("tenant-", number) }

// applyPools gives the fleets' pools the slots that the division expects.
func (w *world) applyPools() {
	d := w.division
	var slots []client.SlotSpec
	for number := range d.partitions {
		slots = append(slots, client.SlotSpec{Name: tenantName(number), Number: new(uint64(number))})
	}
	w.await(func() error {
		return w.ask(w.fleet, func(ctx context.Context, c *client.Client) error {
			for fleet := range d.fleets {
				if err := d.applyPool(ctx, c, fleetName(fleet)+"/partitions", slots); err != nil {
					return err
				}
			}
			return nil
		})
	})
}

func (d *division) applyPool(ctx context.Context, c *client.Client, pool string, slots []client.SlotSpec) error {
	_, err := c.ApplyInventory(ctx, pool, slots)
	if err != nil {
		return err
	}
	info, err := c.GetPool(ctx, pool)
	if err != nil {
		return err
	}
	changed := slices.IndexFunc(slots, func(s client.SlotSpec) bool {
		return info.SlotDisabled(*s.Number) != d.disabled[int(*s.Number)]
	})
	switch {
	case changed < 0:
	case d.disabled[changed]:
		_, err = c.DisableSlot(ctx, pool, uint64(changed), "paused")
	default:
		_, err = c.EnableSlot(ctx, pool, uint64(changed))
	}
	return err
}
