package core

import (
	"strings"

	"dlm/core/internal/invariant"
	"dlm/internal/fleetvalue"
)

// lockTable.ofFleets lets a read find fleets without visiting other locks. It changes only when a lock
// becomes a semaphore, and when that is free again, so other acquires never touch it. Snapshots do not
// contain it, and no decision depends on it.

// fleetOf returns the fleet to which a lock would belong, to judge by its name.
func fleetOf(lock string) (fleet string, ok bool) {
	if fleet, ok = strings.CutSuffix(lock, fleetvalue.MembersSuffix); ok {
		return fleet, true
	}
	return strings.CutSuffix(lock, fleetvalue.PartitionsSuffix)
}

func (t *lockTable) indexIfOfFleet(l *lock) {
	if _, ok := fleetOf(l.name); ok {
		t.ofFleets.Add(l)
	}
}

func (t *lockTable) unindexIfOfFleet(l *lock) {
	if _, ok := fleetOf(l.name); ok {
		t.ofFleets.Remove(l)
	}
}

func (c *Core) checkFleetIndex() error {
	indexed, err := c.locks.ofFleets.Check("fleets'")
	if err != nil {
		return err
	}
	want := 0
	for l := range c.locks.order.All() {
		if _, ok := fleetOf(l.name); ok && l.hasSemaphore {
			want++
		}
	}
	if want != indexed {
		return invariant.Broken("%d semaphores are named like a fleet's, but %d are indexed", want, indexed)
	}
	return nil
}
