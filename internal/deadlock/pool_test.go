package deadlock

import (
	"fmt"
	"testing"

	dlmv1 "dlm/api/dlm/v1"
)

// Session 1 holds "db" and waits for a slot. The holders of the pinned slots wait for "db".
func TestDeadlockInPool(t *testing.T) {
	const none, firstToken = -1, 10
	for _, c := range []struct {
		name             string
		size, below      uint64
		disabled, pinned []uint64
		blocker          int // the slot whose holder is in the cycle
	}{
		{name: "full", size: 2, pinned: []uint64{0, 1}, blocker: 0},
		{name: "another slot will be free", size: 2, pinned: []uint64{0}, blocker: none},
		{name: "paused", pinned: []uint64{0}, blocker: none},
		{name: "only a draining slot is pinned", size: 1, pinned: []uint64{3}, blocker: none},
		{name: "revoking a draining slot would not help", size: 1, pinned: []uint64{3, 0}, blocker: 0},
		{name: "the other slot is disabled", size: 2, disabled: []uint64{0}, pinned: []uint64{1}, blocker: 1},
		{name: "free slots beyond the bound", size: 8, below: 1, pinned: []uint64{5, 0}, blocker: 0},
		{name: "pinned slots beyond the bound", size: 3, below: 1, pinned: []uint64{1, 2}, blocker: none},
	} {
		label := func(session uint64) string { return fmt.Sprint("job host pid ", session) }
		shared := dlmv1.Mode_MODE_SHARED
		db := &dlmv1.LockInfo{Lock: "db", Holders: []*dlmv1.Holder{{Session: 1, Label: label(1), Token: 1}}}
		gpus := &dlmv1.LockInfo{Lock: "gpus", Pool: &dlmv1.PoolInfo{Size: c.size}, Waiters: []*dlmv1.Waiter{
			{Session: 1, Label: label(1), Mode: shared, Weight: 1, SlotsBelow: c.below},
		}}
		for _, slot := range c.disabled {
			gpus.Pool.Disabled = append(gpus.Pool.Disabled, &dlmv1.DisabledSlot{Slot: slot})
		}
		for _, slot := range c.pinned {
			id, slots := firstToken+slot, []*dlmv1.SlotRange{{First: slot, Count: 1}}
			h := &dlmv1.Holder{Session: id, Label: label(id), Token: id, Mode: shared, Weight: 1, Slots: slots}
			gpus.Holders = append(gpus.Holders, h)
			db.Waiters = append(db.Waiters, &dlmv1.Waiter{Session: id, Label: label(id)})
		}
		got := none
		for _, stuck := range graphOf([]*dlmv1.LockInfo{gpus, db}).Report().Cycle {
			if stuck.Lock == "gpus" {
				got = int(stuck.BlockerToken) - firstToken
			}
		}
		if got != c.blocker {
			t.Errorf("%s: the cycle has the holder of slot %d, want %d", c.name, got, c.blocker)
		}
	}
}
