package core

import (
	"fmt"
	"slices"

	dlmv1 "dlm/api/dlm/v1"
	"dlm/core/internal/claims"
	"dlm/core/internal/reject"
	"dlm/core/internal/request"
	"dlm/internal/inventory"
)

// inventoryEdit is a KIND_APPLY that has been worked out, but has changed nothing yet.
type inventoryEdit struct {
	op   *dlmv1.ChangePool
	pool *pool // nil if it is not defined
	lock *lock // nil if it is free

	before, after *inventory.Inventory // before is empty if the slots have no names yet
	diff          inventory.Diff
	unnamed       inventory.Set // the slots of a plain pool that get no name, and so are removed
}

// isFirst reports whether the edit gives the pool its first inventory.
func (e *inventoryEdit) isFirst() bool { return e.before.Size() == 0 }

// applyInventory replaces a pool's inventory or merges changes into it, and then serves the queue, in the
// same entry.
func (c *Core) applyInventory(s *session, seq uint64, op *dlmv1.ChangePool) *dlmv1.Answer {
	e, f := c.planEdit(op)
	if f.Reason != dlmv1.Reason_REASON_OK {
		return c.reject(s, seq, f)
	}
	a := c.reply(s, seq, dlmv1.Reason_REASON_OK)
	a.Slots = e.changes()
	switch {
	case len(a.Slots) == 0:
	case op.DryRun:
		a.Length, _ = e.surveyWaiters()
	default:
		c.commitEdit(e)
		c.poolEvent(s, op.Pool, fmt.Sprintf("inventory applied: %d added, %d changed, %d removed",
			e.diff.Added.Len(), e.diff.Changed.Len(), e.diff.Removed.Or(e.unnamed).Len()))
		a.Length = c.reviseQueue(op.Pool, op.Kind)
	}
	return a
}

func (c *Core) planEdit(op *dlmv1.ChangePool) (*inventoryEdit, reject.Rejection) {
	e := &inventoryEdit{op: op, pool: c.pools.find(op.Pool), lock: c.locks.byName[op.Pool], before: inventory.New(nil, 0)}
	if n := c.namedOf(op.Pool); n != nil {
		e.before = n.inventory
	}
	edit := e.before.Edit
	if op.Merge {
		edit = e.before.Merge
	}
	var err error
	if e.after, err = edit(request.WantedSlots(op)); err != nil {
		return nil, reject.Invalid("%v", err)
	}
	e.diff = e.before.Diff(e.after)
	if e.isFirst() && e.pool != nil {
		e.unnamed = inventory.Below(e.pool.size).Without(e.after.Present())
	}
	for _, check := range []func(*inventoryEdit) reject.Rejection{checkPrune, c.checkEditLimits, c.checkEditedHolds} {
		if f := check(e); f.Reason != dlmv1.Reason_REASON_OK {
			return nil, f
		}
	}
	return e, reject.Rejection{}
}

// checkPrune rejects the removal of a slot unless the request sets prune. Otherwise an outdated
// inventory file could drop a slot, and with it the record that the slot is disabled.
func checkPrune(e *inventoryEdit) reject.Rejection {
	removed := e.diff.Removed.Or(e.unnamed)
	if removed.Empty() || e.op.Prune {
		return reject.Rejection{}
	}
	lack := reject.Messagef("the inventory lacks %s; a removal needs --prune", e.pool.slotsText(removed))
	if e.isFirst() { // a slot without a name cannot stay
		return reject.Invalid("%s", lack)
	}
	return reject.Invalid("%s, and --merge changes only the listed slots", lack)
}

func (c *Core) checkEditLimits(e *inventoryEdit) reject.Rejection {
	slots, bytes := e.after.Present().Len(), uint64(e.after.Bytes())
	for _, p := range c.pools {
		if p != e.pool && p.named != nil {
			slots += p.named.inventory.Present().Len()
			bytes += uint64(p.named.inventory.Bytes())
		}
	}
	switch {
	case slots > dlmv1.MaxNamedSlots:
		const format = "too many named slots: all pools together would have %d, and the limit is %d"
		return reject.LimitReached(dlmv1.MaxNamedSlots, format, slots)
	case bytes > dlmv1.MaxInventoriesBytes:
		const format = "the names and attributes of all pools would have %d bytes, and the limit is %d"
		return reject.LimitReached(dlmv1.MaxInventoriesBytes, format, bytes)
	case !e.isFirst():
		return reject.Rejection{}
	}
	if _, groups := e.surveyWaiters(); groups > dlmv1.MaxWaiterGroups {
		const format = "too many different permits and weights: the pool's waiters have %d, and the limit is %d"
		return reject.LimitReached(dlmv1.MaxWaiterGroups, format, groups)
	}
	if e.pool == nil {
		return c.mayDefinePool(e.op.Pool)
	}
	return reject.Rejection{}
}

// checkEditedHolds rejects an edit that could give one device two holders.
func (c *Core) checkEditedHolds(e *inventoryEdit) reject.Rejection {
	switch {
	case e.lock == nil || c.locks.holdCount(e.lock) == 0:
		return reject.Rejection{}
	case e.isFirst():
		return c.checkFirstNames(e)
	case c.locks.anyHold(e.lock).mode == dlmv1.Mode_MODE_EXCLUSIVE:
		return c.checkExclusiveEdit(e)
	}
	held := c.occupied(e.lock).And(e.diff.Changed.Or(e.diff.Removed))
	if held.Empty() {
		return reject.Rejection{}
	}
	const format = "cannot change or remove %s while held; 'dlm pools disable --wait' drains a slot"
	return reject.New(dlmv1.Reason_REASON_IN_USE, format, e.pool.slotsText(held))
}

// checkExclusiveEdit rejects the removal of slots during an exclusive hold, whose holder may be using
// any of them.
func (c *Core) checkExclusiveEdit(e *inventoryEdit) reject.Rejection {
	if !e.diff.Removed.Empty() {
		const format = "cannot remove %s while an exclusive hold has the whole pool"
		return reject.New(dlmv1.Reason_REASON_IN_USE, format, e.pool.slotsText(e.diff.Removed))
	}
	if c.before(changesUnderExclusiveHold) && !e.diff.Changed.Empty() {
		const format = "cannot change %s while an exclusive hold has the whole pool"
		return reject.New(dlmv1.Reason_REASON_IN_USE, format, e.pool.slotsText(e.diff.Changed))
	}
	return reject.Rejection{}
}

// checkFirstNames checks the first inventory of a pool that has holders, which know their slots only by
// number. Every held slot must get a name, and the request must confirm that with name_held.
func (c *Core) checkFirstNames(e *inventoryEdit) reject.Rejection {
	if c.locks.upgrades[e.lock] != nil || c.locks.anyHold(e.lock).options.get().suspended != nil {
		const text = "a hold is upgraded or waits for an upgrade, and a named pool allows no change of mode"
		return reject.New(dlmv1.Reason_REASON_IN_USE, text)
	}
	present := e.after.Present()
	for _, span := range c.takenSlots(e.lock) {
		for n := span.first; n < span.end; n++ {
			if !present.Has(n) {
				const format = "slot %d is held, and would get no name; 'dlm pools disable --wait' drains a slot"
				return reject.New(dlmv1.Reason_REASON_IN_USE, format, n)
			}
		}
	}
	if !e.op.NameHeld {
		const text = "the pool has holders, which know their slots by number; " +
			"list the slots in that order, and confirm it with --name-held"
		return reject.New(dlmv1.Reason_REASON_IN_USE, text)
	}
	return reject.Rejection{}
}

// surveyWaiters counts the waiters that the edit would reject, and the groups of waiters with the same
// demand (see package claims).
func (e *inventoryEdit) surveyWaiters() (rejected, groups uint64) {
	if e.lock == nil {
		return 0, 0
	}
	queue := claims.NewQueue[*waiter](e.after, e.after.Present())
	edited := pool{named: &namedSlots{queue: queue}}
	for w := range e.lock.waiters.All() {
		queue.Push(w.id, w.options.demand(), w)
		if edited.admitWaiter(w).Reason != dlmv1.Reason_REASON_OK {
			rejected++
		}
	}
	return rejected, uint64(queue.Groups())
}

// changes returns the edit as Answer.slots reports it: first the removed and changed slots as they
// were, with a count of 0, and then the added and changed slots as they are now.
func (e *inventoryEdit) changes() (ranges []*dlmv1.SlotRange) {
	for n := range e.unnamed.All() {
		ranges = append(ranges, &dlmv1.SlotRange{First: uint64(n)})
	}
	for n := range e.diff.Removed.Or(e.diff.Changed).All() {
		former := slotMessage(e.before.At(n), false)
		former.Count = 0
		ranges = append(ranges, former)
	}
	for n := range e.diff.Added.Or(e.diff.Changed).All() {
		ranges = append(ranges, slotMessage(e.after.At(n), false))
	}
	return ranges
}

func (c *Core) commitEdit(e *inventoryEdit) {
	p := e.pool
	if p == nil {
		p = c.addPool(e.op.Pool, 0)
	}
	staying := e.after.Present().Without(e.diff.Removed)
	p.disabled = slices.DeleteFunc(p.disabled, func(d *dlmv1.DisabledSlot) bool { return !staying.Has(d.Slot) })
	var clean inventory.Set
	if p.named != nil {
		clean = p.named.clean.And(staying)
	}
	c.setInventory(p, e.after, clean)
	c.distrust(p.named, e.diff.Changed)
	if e.lock == nil {
		return
	}
	for w := range e.lock.waiters.All() {
		p.named.queue.Push(w.id, w.options.demand(), w)
	}
	for h := range c.locks.allHolds(e.lock) {
		if e.isFirst() && h.options.isSemaphore() {
			c.changeOptions(h).slots = p.named.describe(h.occupies())
		}
	}
}
