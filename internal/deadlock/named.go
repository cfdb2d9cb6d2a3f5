package deadlock

import "dlm/internal/inventory"

// This file is the search of graph.go, which defines "stuck" and "pinned", for a named pool. There a
// stuck wait keeps later ones only from the slots that it claims. So the search offers each slot that
// no pinned hold has to the waits in queue order, and stops at the first stuck wait that claims it. A
// wait is clear, that is, not blocked at this lock, once enough slots have reached it. No slot is
// offered to a wait twice, so the search stays linear.

// claimQueue is the state of a named pool during a search.
type claimQueue struct {
	*lockQueue
	claims  []inventory.Set // by place in the queue
	lacks   []uint64        // by place: how many more slots must reach the wait
	reached []int           // by slot: the number of waits that it has reached

	pinnedSlots inventory.Set
}

func newClaimQueue(q *lockQueue) *claimQueue {
	c := &claimQueue{lockQueue: q, reached: make([]int, q.Pool.Size)}
	for _, w := range q.waits {
		claims, lacks := inventory.FromBitmap(w.Matches), w.Weight
		if w.Mode == Exclusive {
			claims, lacks = inventory.Below(q.Pool.Size), q.Pool.Size
		}
		claims = claims.And(inventory.Below(q.Pool.Size)) // the pool may have grown between two pages
		if claims.Len() < lacks || lacks == 0 {           // it waits for an operator to enable slots
			claims = inventory.Set{}
			c.markClear(w)
		}
		c.claims, c.lacks = append(c.claims, claims), append(c.lacks, lacks)
	}
	for _, h := range q.holds {
		if h.left > 0 {
			c.pinnedSlots = c.pinnedSlots.Or(slotsOf(h))
		}
	}
	return c
}

func (c *claimQueue) unpin(h *pinnedHold) { c.pinnedSlots = c.pinnedSlots.Without(slotsOf(h)) }

func (c *claimQueue) markClear(w *wait) {
	w.clear = true
	w.acquire.blocked--
	if w.acquire.blocked == 0 {
		c.search.free(w.acquire)
	}
}

func slotsOf(h *pinnedHold) (slots inventory.Set) {
	if h.Mode == Exclusive {
		return inventory.Below(inventory.MaxSlots)
	}
	for _, r := range h.Slots {
		slots.AddRange(int(r.First), int(min(r.First+r.Count, inventory.MaxSlots)))
	}
	return slots
}

// serve offers each slot that is not pinned to further waits, until a stuck one claims it.
func (c *claimQueue) serve() {
	for slot := range inventory.Below(c.Pool.Size).Without(c.pinnedSlots).All() {
		for c.stoppedAt(slot) == nil && c.reached[slot] < len(c.waits) {
			c.reach(c.reached[slot], slot)
			c.reached[slot]++
		}
	}
}

func (c *claimQueue) reach(place, slot int) {
	w := c.waits[place]
	if w.clear || !c.claims[place].Has(uint64(slot)) {
		return
	}
	c.lacks[place]--
	if c.lacks[place] == 0 {
		c.markClear(w)
	}
}

// stoppedAt returns the stuck wait that keeps a slot from the later ones, or nil.
func (c *claimQueue) stoppedAt(slot int) *wait {
	place := c.reached[slot] - 1
	if place < 0 || !c.waits[place].acquire.stuck || !c.claims[place].Has(uint64(slot)) {
		return nil
	}
	return c.waits[place]
}

// claimant returns an earlier stuck wait that claims a slot which the blocked wait w needs. It returns
// nil if the pinned holds alone leave too few slots for w.
func (c *claimQueue) claimant(w *wait) *wait {
	var claimant *wait
	claimed := uint64(0)
	for slot := range c.claims[w.place].Without(c.pinnedSlots).All() {
		if c.reached[slot] <= w.place {
			claimant = c.stoppedAt(slot)
			claimed++
		}
	}
	if claimed < c.lacks[w.place] {
		return nil
	}
	return claimant
}
