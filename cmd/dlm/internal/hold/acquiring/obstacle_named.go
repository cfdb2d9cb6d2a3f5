package acquiring

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"sort"

	dlmv1 "dlm/api/dlm/v1"
	"dlm/client"
	"dlm/cmd/dlm/internal/view/lockview"
	"dlm/cmd/internal/human"
	"dlm/internal/inventory"
)

// In a named pool, only the holders and the claimants of the slots that an acquire matches are in its way.

// addMatches sets the matches of an acquire, unless the server lists it with them. It returns the
// acquire's shortage, or nil if it has none.
func addMatches(ctx context.Context, c lockReader, l client.LockInfo, own *dlmv1.Waiter) (*lockview.Shortage, error) {
	if !l.GetPool().GetNamed() || own.GetWeight() == 0 {
		return nil, nil
	}
	if at := positionOf(l, own); at >= 0 {
		listed := lockview.ShortageOf(lockview.PoolOf(l), lockview.OfWaiter(l.GetWaiters()[at], l.Stamp))
		if listed != nil || missingSlots(l, l.GetWaiters()[at]) == 0 {
			return listed, nil
		}
	}
	pool, err := c.GetPool(ctx, l.GetLock())
	if err != nil {
		return nil, err
	}
	var inService inventory.Set
	shortage := &lockview.Shortage{}
	for _, slot := range lockview.Selected(client.NamedSlots(pool.GetInventory()), own.GetSelector()) {
		switch {
		case slot.Number >= cmp.Or(own.GetSlotsBelow(), inventory.MaxSlots):
		case pool.SlotDisabled(slot.Number):
			shortage.Disabled = append(shortage.Disabled, slot.Number)
			shortage.DisabledNames = append(shortage.DisabledNames, slot.Name)
		default:
			inService.Add(int(slot.Number))
		}
	}
	own.Matches = inService.Bitmap()
	if inService.Len() >= own.GetWeight() {
		return nil, nil
	}
	shortage.Reasons = dlmv1.ListReasons(pool.GetDisabled(), func(slot uint64) bool {
		_, found := slices.BinarySearch(shortage.Disabled, slot)
		return found
	})
	return shortage, nil
}

// findClaimants sets the holders and the waiters that are in the way, in a named pool.
func (o *obstacle) findClaimants(earlier []*dlmv1.Waiter, queued bool) {
	var claimed inventory.Set
	for _, w := range earlier {
		claimed = claimed.Or(claimOf(w))
	}
	holds := o.lock.GetHolders()
	isBlockedBy := func(count int) bool { return !fitsWithout(o.own, occupiedBy(holds[:count]...).Or(claimed)) }
	if !isBlockedBy(len(holds)) {
		return
	}
	o.blockedSince = o.own.GetSince()
	if count := sort.Search(len(holds), isBlockedBy); count > 0 {
		o.blockedSince = holds[count-1].GetGranted()
	}
	if !queued { // the latest holders may have got the slots that the acquire claimed until it left
		isLater := func(i int) bool { return holds[i].GetGranted() > max(o.own.GetSince(), o.blockedSince) }
		holds = holds[:sort.Search(len(holds), isLater)]
	}
	o.holders = conflictingNamedHolds(holds, o.own)
	needed := claimOf(o.own)
	if len(o.holders) == 0 {
		needed = needed.Without(occupiedBy(holds...))
	}
	for _, w := range earlier {
		if claimOf(w).Overlaps(needed) {
			o.ahead++
			o.next = cmp.Or(o.next, w)
		}
	}
}

func conflictingNamedHolds(holds []*dlmv1.Holder, w *dlmv1.Waiter) []*dlmv1.Holder {
	if fitsWithout(w, occupiedBy(holds...)) {
		return nil
	}
	claim := claimOf(w)
	return slices.DeleteFunc(slices.Clone(holds), func(h *dlmv1.Holder) bool { return !occupiedBy(h).Overlaps(claim) })
}

// matchesOf returns the slots in service that a waiter can use.
func matchesOf(w *dlmv1.Waiter) inventory.Set {
	if w.GetMode() == dlmv1.Mode_MODE_EXCLUSIVE {
		return inventory.Below(inventory.MaxSlots)
	}
	return inventory.FromBitmap(w.GetMatches())
}

func claimOf(w *dlmv1.Waiter) inventory.Set {
	if matches := matchesOf(w); matches.Len() >= w.GetWeight() {
		return matches
	}
	return inventory.Set{}
}

// fitsWithout reports whether a waiter can do without some slots.
func fitsWithout(w *dlmv1.Waiter, slots inventory.Set) bool {
	if w.GetMode() == dlmv1.Mode_MODE_EXCLUSIVE {
		return slots.Empty()
	}
	return matchesOf(w).Without(slots).Len() >= w.GetWeight()
}

func occupiedBy(holds ...*dlmv1.Holder) (slots inventory.Set) {
	for _, h := range holds {
		if h.GetMode() == dlmv1.Mode_MODE_EXCLUSIVE {
			return inventory.Below(inventory.MaxSlots)
		}
		for _, r := range h.GetSlots() {
			slots.AddRange(int(r.GetFirst()), int(r.GetFirst()+r.GetCount()))
		}
	}
	return slots
}

// matchingSupply is supply for an acquire with a selector.
func (o obstacle) matchingSupply() string {
	matches := matchesOf(o.own)
	free := matches.Without(occupiedBy(o.lock.GetHolders()...))
	return fmt.Sprintf("slots with %s: %d in service, %d free",
		human.Printable(o.own.GetSelector()), matches.Len(), free.Len())
}
