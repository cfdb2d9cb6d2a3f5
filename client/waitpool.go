package client

import (
	"cmp"

	dlmv1 "dlm/api/dlm/v1"
)

// In a pool, a hold blocks a wait only with the slots that the wait could get: those in service and
// below its bound. A pool has at most 1,000 holds, so the search stays linear.

// needsSlots reports whether only the slots of a pool can keep the wait from its lock.
func (w *wait) needsSlots() bool {
	return w.queue.GetPool() != nil && w.queue.exclusive == 0 && w.GetMode() == dlmv1.Mode_MODE_SHARED
}

// lacksSlots reports whether the pinned holds leave the wait too few slots.
func (w *wait) lacksSlots() bool {
	usable := w.usableBelow(dlmv1.MaxPoolSlots)
	if usable < w.GetWeight() {
		return false // the pool is paused, so it waits for an operator
	}
	pinned := uint64(0)
	for _, h := range w.queue.holds {
		if h.left > 0 {
			pinned += w.usableOf(h)
		}
	}
	return pinned+w.GetWeight() > usable
}

// usableOf counts the slots of a hold that the wait could get.
func (w *wait) usableOf(h *pinnedHold) (n uint64) {
	for _, r := range h.GetSlots() {
		n += w.usableBelow(r.GetFirst()+r.GetCount()) - w.usableBelow(r.GetFirst())
	}
	return n
}

// usableBelow counts the slots below a number that the wait could get.
func (w *wait) usableBelow(end uint64) uint64 {
	pool := PoolInfo{w.queue.GetPool()}
	end = min(end, pool.GetSize(), cmp.Or(w.GetSlotsBelow(), end))
	disabled, _ := pool.searchDisabled(end)
	return end - uint64(disabled)
}
