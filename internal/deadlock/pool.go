package deadlock

import (
	"cmp"
	"slices"
)

// In a pool, a hold blocks a wait only with the slots that the wait could get: those in service and
// below Waiter.SlotsBelow, if that is set. graph.go defines when a hold is "pinned". A pool has at most
// 1,000 holds, so the search stays linear.

// needsSlots reports whether only the slots of a pool can keep the wait from its lock.
func (w *wait) needsSlots() bool {
	return w.queue.Pool != nil && w.queue.exclusive == 0 && w.Mode == Shared
}

// lacksSlots reports whether the pinned holds leave the wait too few slots.
func (w *wait) lacksSlots() bool {
	usable := w.usableBelow(w.queue.Pool.Size)
	if usable < w.Weight {
		return false // too few slots are in service, so it waits for an operator
	}
	pinned := uint64(0)
	for _, h := range w.queue.holds {
		if h.left > 0 {
			pinned += w.usableOf(h)
		}
	}
	return pinned+w.Weight > usable
}

// usableOf counts the slots of a hold that the wait could get.
func (w *wait) usableOf(h *pinnedHold) (n uint64) {
	for _, r := range h.Slots {
		n += w.usableBelow(r.First+r.Count) - w.usableBelow(r.First)
	}
	return n
}

// usableBelow counts the slots below a number that the wait could get.
func (w *wait) usableBelow(end uint64) uint64 {
	pool := w.queue.Pool
	end = min(end, pool.Size, cmp.Or(w.SlotsBelow, end))
	disabled, _ := slices.BinarySearch(pool.Disabled, end)
	return end - uint64(disabled)
}
