package acquiring

import (
	"cmp"
	"slices"

	dlmv1 "dlm/api/dlm/v1"
	"dlm/client"
	"dlm/cmd/dlm/internal/view/lockview"
	"dlm/internal/inventory"
)

// The server explains only queued acquires. RefuseOwnHold needs to know whether an acquire that has not
// been sent would wait for one particular hold, even if all other holds had ended. This file works that
// out from the lock's holders and waiters.

// asWaiter describes the acquire as a waiter. It leaves out Matches, the slots that its selector
// matches.
func (f *Flags) asWaiter() *dlmv1.Waiter {
	w := &dlmv1.Waiter{Selector: f.Selector}
	switch {
	case f.TakesSlots():
		w.Mode, w.Weight, w.SlotsBelow = dlmv1.Mode_MODE_SHARED, max(f.Weight, 1), f.Permits
	case f.Shared:
		w.Mode = dlmv1.Mode_MODE_SHARED
	}
	return w
}

// matchesIn returns the slots that a new waiter could use in a named pool.
func (f *Flags) matchesIn(pool client.PoolInfo, w *dlmv1.Waiter) (matches inventory.Set) {
	for _, slot := range lockview.Selected(client.NamedSlots(pool.GetInventory()), w.GetSelector()) {
		usable := f.evenDisabled || !pool.SlotDisabled(slot.Number)
		if usable && slot.Number < cmp.Or(w.GetSlotsBelow(), inventory.MaxSlots) {
			matches.Add(int(slot.Number))
		}
	}
	return matches
}

// waitsForHold reports whether the new waiter w must wait until hold ends, either directly or because it
// queues behind a waiter that must.
func waitsForHold(l client.LockInfo, w *dlmv1.Waiter, hold *dlmv1.Holder) bool {
	if !l.GetPool().GetNamed() {
		needsItsEnd := func(w *dlmv1.Waiter) bool { return conflicts(l, w, hold) }
		return needsItsEnd(w) || slices.ContainsFunc(l.GetWaiters(), needsItsEnd)
	}
	unavailable := occupiedBy(hold)
	for _, earlier := range l.GetWaiters() {
		if !fitsWithout(earlier, unavailable) {
			unavailable = unavailable.Or(claimOf(earlier))
		}
	}
	return !claimOf(w).Empty() && !fitsWithout(w, unavailable)
}

// conflicts reports whether hold would block w if it were the lock's only hold. It does not handle named
// pools.
func conflicts(l client.LockInfo, w *dlmv1.Waiter, hold *dlmv1.Holder) bool {
	switch {
	case hold.GetToken() == w.GetReplaces():
		return false
	case w.GetMode() == dlmv1.Mode_MODE_EXCLUSIVE, hold.GetMode() == dlmv1.Mode_MODE_EXCLUSIVE:
		return true
	case l.GetPool() == nil:
		return w.GetWeight() > l.GetPermits()-min(l.GetPermits(), hold.GetWeight())
	}
	usable := usableSlots(l, w, allSlots)
	if usable < w.GetWeight() { // no release would help
		return false
	}
	return usable-usableSlots(l, w, hold.GetSlots()) < w.GetWeight()
}

var allSlots = []*dlmv1.SlotRange{{Count: dlmv1.MaxPoolSlots}}

// usableSlots counts how many of the given slots are in service, and below the waiter's --permits.
func usableSlots(l client.LockInfo, w *dlmv1.Waiter, slots []*dlmv1.SlotRange) (n uint64) {
	pool := lockview.PoolOf(l)
	end := pool.GetSize()
	if below := w.GetSlotsBelow(); below != 0 {
		end = min(end, below)
	}
	for _, r := range slots {
		for slot := r.GetFirst(); slot < min(r.GetFirst()+r.GetCount(), end); slot++ {
			if pool.SlotInService(slot) {
				n++
			}
		}
	}
	return n
}

// matchesOf returns the slots in service that a waiter can use.
func matchesOf(w *dlmv1.Waiter) inventory.Set {
	if w.GetMode() == dlmv1.Mode_MODE_EXCLUSIVE {
		return inventory.Below(inventory.MaxSlots)
	}
	return inventory.FromBitmap(w.GetMatches())
}

// claimOf returns the slots that are reserved for a waiter, and so unavailable to later waiters. These
// are all slots that it can use, or none if those are too few for it.
func claimOf(w *dlmv1.Waiter) inventory.Set {
	if matches := matchesOf(w); matches.Len() >= w.GetWeight() {
		return matches
	}
	return inventory.Set{}
}

// fitsWithout reports whether a waiter could be granted even if the given slots were unavailable.
func fitsWithout(w *dlmv1.Waiter, slots inventory.Set) bool {
	if w.GetMode() == dlmv1.Mode_MODE_EXCLUSIVE {
		return slots.Empty()
	}
	return matchesOf(w).Without(slots).Len() >= w.GetWeight()
}

func occupiedBy(h *dlmv1.Holder) (slots inventory.Set) {
	if h.GetMode() == dlmv1.Mode_MODE_EXCLUSIVE {
		return inventory.Below(inventory.MaxSlots)
	}
	for _, r := range h.GetSlots() {
		slots.AddRange(int(r.GetFirst()), int(r.GetFirst()+r.GetCount()))
	}
	return slots
}
