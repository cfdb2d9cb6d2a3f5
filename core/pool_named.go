package core

import (
	"cmp"

	dlmv1 "dlm/api/dlm/v1"
	"dlm/core/internal/claims"
	"dlm/core/internal/invariant"
	"dlm/core/internal/reject"
	"dlm/internal/inventory"
)

// A named pool has an inventory. This file has its state, and marks each slot as clean (its last holder
// left the device ready for reuse) or dirty. pool_named_apply.go changes the inventory, and
// pool_named_queue.go grants slots by the rule of package claims.
//
// Each slot of a hold is a SlotRange of its own, with the slot's description as of the grant. A held
// slot cannot be edited, so the description stays true, and every response that lists the hold has it. An
// exclusive hold describes no slots, so their attributes may change under it.
//
// A grant marks its slots dirty, and only the release of a valid hold can mark them clean. So any
// other end of a hold leaves them dirty, without further code. An operator's change can also make a slot
// dirty (distrust). If the slot is held then, a clean release still counts.

// namedSlots is the state that a named pool adds to a pool.
type namedSlots struct {
	inventory *inventory.Inventory
	clean     inventory.Set
	queue     *claims.Queue[*waiter] // derived from the lock's waiters and the disabled slots
	handed    inventory.Set          // during a handover: the released slots, to which no claim applies
}

// setInventory gives a pool an inventory and an empty queue.
func (c *Core) setInventory(p *pool, v *inventory.Inventory, clean inventory.Set) {
	p.size = uint64(v.Size())
	p.named = &namedSlots{inventory: v, clean: clean, queue: claims.NewQueue[*waiter](v, p.enabledOf(v))}
	if c.named == nil {
		c.named = map[string]*namedSlots{}
	}
	c.named[p.name] = p.named
}

// namedOf returns nil unless the lock is a named pool.
func (c *Core) namedOf(name string) *namedSlots {
	if len(c.named) == 0 {
		return nil
	}
	return c.named[name]
}

// enabledOf returns the slots of an inventory that the pool has not disabled.
func (p *pool) enabledOf(v *inventory.Inventory) inventory.Set {
	enabled := v.Present()
	for _, d := range p.disabled {
		enabled.Remove(int(d.Slot))
	}
	return enabled
}

// updateClaims must follow a change of the disabled slots.
func (p *pool) updateClaims() {
	if n := p.named; n != nil {
		n.queue.SetInService(p.enabledOf(n.inventory))
	}
}

func slotMessage(s inventory.Slot, dirty bool) *dlmv1.SlotRange {
	named := &dlmv1.NamedSlot{Name: s.Name, Attributes: string(s.Attributes), Dirty: dirty}
	return &dlmv1.SlotRange{First: uint64(s.Number), Count: 1, Named: named}
}

// describe lists slots with their current marks.
func (n *namedSlots) describe(slots inventory.Set) (ranges []*dlmv1.SlotRange) {
	for number := range slots.All() {
		ranges = append(ranges, slotMessage(n.inventory.At(number), !n.clean.Has(uint64(number))))
	}
	return ranges
}

// distrust marks slots dirty that were enabled or got other attributes, because their devices may have
// been repaired or replaced. n is nil in a pool without names.
func (c *Core) distrust(n *namedSlots, slots inventory.Set) {
	if n != nil && c.has(dirtyAfterChange) {
		n.clean = n.clean.Without(slots)
	}
}

// withoutAttributes returns a hold's slots as the history stores them.
func withoutAttributes(slots []*dlmv1.SlotRange) []*dlmv1.SlotRange {
	if !dlmv1.HasNames(slots) {
		return slots
	}
	brief := make([]*dlmv1.SlotRange, len(slots))
	for i, r := range slots {
		brief[i] = slotMessage(inventory.Slot{Number: int(r.First), Name: r.Named.Name}, r.Named.Dirty)
	}
	return brief
}

// occupies returns the slots that a hold of a named pool keeps from others.
func (h *hold) occupies() (slots inventory.Set) {
	if h.mode == dlmv1.Mode_MODE_EXCLUSIVE {
		return claims.Everything()
	}
	for _, r := range h.slots() {
		slots.AddRange(int(r.First), int(r.First+r.Count))
	}
	return slots
}

// markSlots applies what the ending of a valid hold says about its named slots. The caller then ends the
// hold, so no waiter gets a slot before it is marked.
func (c *Core) markSlots(h *hold, ending *dlmv1.Ending) {
	if !ending.MarksSlots() || !dlmv1.HasNames(h.slots()) {
		return
	}
	p := c.pools.find(h.lock.name)
	broken := ending.Disable && c.has(slotReasons) // also if the holder may no longer disable it
	if ending.Clean && !ending.IsLoss() && !broken {
		p.named.clean = p.named.clean.Or(h.occupies())
	}
	if ending.Disable && c.mayAcquireAgain(h) {
		c.addHolderReason(h, p, ending.Why)
	}
}

// disableHeld disables the named slots of a hold that continues.
func (c *Core) disableHeld(s *session, seq uint64, op *dlmv1.DisableHeld) *dlmv1.Answer {
	h, f := c.validHold(s, op.Lock, op.Token)
	switch {
	case h == nil:
		return c.reject(s, seq, f)
	case !dlmv1.HasNames(h.slots()):
		return c.reject(s, seq, reject.Invalid("the hold has no named slots"))
	}
	c.addHolderReason(h, c.pools.find(op.Lock), op.Why)
	c.serve(h.lock) // a waiter that now has too few matches gives up its claims
	return c.reply(s, seq, dlmv1.Reason_REASON_OK)
}

// addHolderReason disables the named slots of a hold, for the reason that its holder has given. It
// cannot fail: a slot that has no room for the reason is disabled already.
func (c *Core) addHolderReason(h *hold, p *pool, given string) {
	slots, why := h.occupies().Without(p.fullOfReasons()), cmp.Or(given, dlmv1.HolderReason)
	if c.before(slotReasons) { // an operator's reason stays
		slots, why = slots.And(p.named.queue.InService()), given
	}
	c.poolEvent(h.session, p.name, c.addReason(h.session, p, slots, why).text)
}

// checkNamed checks a named pool. Its lock may be nil.
func (c *Core) checkNamed(p *pool, l *lock) error {
	n := p.named
	present, enabled := n.inventory.Present(), p.enabledOf(n.inventory)
	switch {
	case present.Len() != enabled.Len()+uint64(len(p.disabled)):
		return invariant.Broken("the pool %q has a disabled slot without a name", p.name)
	case n.queue.InService() != enabled:
		return invariant.Broken("the pool %q: the claims have missed a change of the disabled slots", p.name)
	case l == nil:
		return nil
	case n.queue.Len() != l.waiters.Len:
		return invariant.Broken("the pool %q has %d waiters, but indexes %d", p.name, l.waiters.Len, n.queue.Len())
	case c.locks.upgrades[l] != nil:
		return invariant.Broken("the named pool %q has a waiting upgrade", p.name)
	}
	for h := range c.locks.allHolds(l) {
		if err := n.checkHold(h); err != nil {
			return err
		}
	}
	for w := range l.waiters.All() {
		if f := p.admitWaiter(w); f.Reason != dlmv1.Reason_REASON_OK {
			return invariant.Broken("the pool %q: waiter %d can never be granted: %s", p.name, w.id, f.Detail)
		}
	}
	return nil
}

func (n *namedSlots) checkHold(h *hold) error {
	for _, r := range h.slots() {
		if r.Count != 1 || !n.inventory.Present().Has(r.First) {
			return invariant.Broken("hold %d has slot %d, which is not in the inventory", h.token, r.First)
		}
		slot := n.inventory.At(int(r.First))
		switch {
		case r.Named.GetName() != slot.Name, r.Named.GetAttributes() != string(slot.Attributes):
			return invariant.Broken("hold %d has an outdated description of %q", h.token, slot.Name)
		case !h.options.selector.Matches(slot):
			return invariant.Broken("hold %d has %q, which its selector does not match", h.token, slot.Name)
		}
	}
	if !h.kept() && n.clean.Overlaps(h.occupies()) {
		return invariant.Broken("hold %d has a slot that is marked clean", h.token)
	}
	return nil
}
