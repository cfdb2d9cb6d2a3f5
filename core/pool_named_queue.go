package core

import (
	"math/bits"

	dlmv1 "dlm/api/dlm/v1"
	"dlm/core/internal/claims"
	"dlm/core/internal/invariant"
	"dlm/core/internal/reject"
	"dlm/internal/inventory"
)

// This file admits and serves the acquires of a named pool. Elsewhere only the next waiter can be
// granted. Here any waiter can, with slots that no older one claims.

// demand returns what the acquire asks of a named pool. o may be nil.
func (o *acquireOptions) demand() claims.Demand {
	o = o.get()
	return claims.Demand{Selector: o.selector, Below: o.permits, Weight: o.weight, EvenDisabled: o.evenDisabled}
}

// tooFewMatches rejects an acquire for which the inventory has too few slots. Disabled slots count as
// matches: an acquire may wait for them to be enabled, because it claims nothing meanwhile and so
// delays nobody.
func tooFewMatches(q *claims.Queue[*waiter], d claims.Demand) reject.Rejection {
	matches := q.Matches(d).Len()
	f := reject.Rejection{Reason: dlmv1.Reason_REASON_OTHER_PERMITS, Limit: matches}
	switch {
	case matches >= d.Weight:
		return reject.Rejection{}
	case d.Selector != "" && matches == 0:
		f.Detail = reject.Messagef("no slot of the pool matches %q", d.Selector)
	case d.Selector != "":
		f.Detail = reject.Messagef("the acquire needs %d slots that match %q, but the pool has %d", d.Weight, d.Selector, matches)
	case d.Below < anySlot:
		const format = "the acquire needs %d of the pool's slots, but it has %d among the first %d, " +
			"which are all that its number of permits allows"
		f.Detail = reject.Messagef(format, d.Weight, matches, d.Below)
	default:
		f.Detail = reject.Messagef("the acquire needs %d of the pool's slots, but it has %d", d.Weight, matches)
	}
	return f
}

// checkGroups rejects a waiter that would give a named pool too many groups of waiters with different
// demands. That bounds the time of serving the pool (G10).
func (c *Core) checkGroups(name string, o *acquireOptions) reject.Rejection {
	n := c.namedOf(name)
	if n == nil || n.queue.Groups() < dlmv1.MaxWaiterGroups || n.queue.Waiting(o.demand()) > 0 {
		return reject.Rejection{}
	}
	const format = "too many different selectors and weights: the pool's waiters have %d, and the limit is %d"
	return reject.LimitReached(dlmv1.MaxWaiterGroups, format, uint64(n.queue.Groups()))
}

// usable returns the slots that an acquire would take if they were free.
func (n *namedSlots) usable(d claims.Demand) inventory.Set {
	if d.Exclusive() {
		return claims.Everything()
	}
	return n.queue.Usable(d)
}

// fits reports whether an acquire can be granted if the slots in the second argument are unavailable.
func (n *namedSlots) fits(d claims.Demand, without inventory.Set) bool {
	if d.Exclusive() {
		return without.Empty()
	}
	return n.usable(d).Without(without).Len() >= d.Weight
}

// occupied returns the slots of all holds of a named pool.
func (c *Core) occupied(l *lock) (slots inventory.Set) {
	if h := c.locks.anyHold(l); h != nil && h.mode == dlmv1.Mode_MODE_EXCLUSIVE {
		return h.occupies()
	}
	for _, span := range c.takenSlots(l) {
		slots.AddRange(int(span.first), int(span.end))
	}
	return slots
}

// unavailable returns the slots that are held, or claimed by waiters with IDs below id. The ID 0 stands
// for a new acquire, which is younger than all waiters.
func (c *Core) unavailable(n *namedSlots, l *lock, id uint64) inventory.Set {
	claimed := n.queue.ClaimedBefore(id).Without(n.handed)
	return c.occupied(l).Or(claimed)
}

// nextGrantable returns the oldest waiter of a named pool that can be granted now, or nil.
func (c *Core) nextGrantable(n *namedSlots, l *lock) *waiter {
	for w := range n.queue.Candidates(c.occupied(l)) {
		if c.grantable(l, w) {
			return w
		}
	}
	return nil
}

// assignNamed gives a new hold its slots, and marks them dirty. id is that of its waiter.
func (c *Core) assignNamed(n *namedSlots, h *hold, id uint64) {
	if d := h.options.demand(); !d.Exclusive() {
		free := n.usable(d).Without(c.unavailable(n, h.lock, id))
		if free.Len() < d.Weight {
			const format = "the pool %q is granted to hold %d, but lacks %d slots"
			panic(invariant.Broken(format, h.lock.name, h.token, d.Weight-free.Len()))
		}
		h.options.slots = n.describe(inARow(free, c.firstChoice(h.token, free.Len()), d.Weight))
	}
	n.clean = n.clean.Without(h.occupies())
}

// firstChoice returns the index, among the free matching slots, of the first slot to grant. It varies,
// so that devices wear evenly, and a job that has failed on one usually gets another. A multiplicative
// hash needs no state, and also spreads tokens that grow in fixed steps.
func (c *Core) firstChoice(token, free uint64) uint64 {
	if c.before(spreadGrants) {
		return 0
	}
	const goldenRatio = 0x9e3779b97f4a7c15
	first, _ := bits.Mul64(token*goldenRatio, free)
	return first
}

// inARow returns n consecutive members of a set, starting with the one at the index first. It wraps
// around from the highest member to the lowest.
func inARow(set inventory.Set, first, n uint64) (chosen inventory.Set) {
	index, all := uint64(0), set.Len()
	for number := range set.All() {
		if (index+all-first)%all < n {
			chosen.Add(number)
		}
		index++
	}
	return chosen
}

// notifyWanted tells holders of a named pool that a waiter matches one of their slots. It skips the
// holds with tokens up to afterToken, and those with a slot in told, which have been notified already.
func (c *Core) notifyWanted(n *namedSlots, l *lock, afterToken uint64, told inventory.Set) {
	wanted := n.queue.MatchedBefore(0)
	for h := l.holds.Last; h != nil && h.token > afterToken; h = h.inLock.Prev {
		slots := h.occupies()
		if !h.revoked && slots.Overlaps(wanted) && !slots.Overlaps(told) {
			c.notifyHolder(h)
		}
	}
}

// namedObstacle returns what keeps a waiter of a named pool from being granted, or nil.
func (e *explainer) namedObstacle(n *namedSlots, w *waiter) *dlmv1.Obstacle {
	l, d := w.lock, w.options.demand()
	e.spend(n.queue.Groups() + len(e.c.takenSlots(l)))
	o := &dlmv1.Obstacle{Lock: l.name, DelayedUntil: l.delayedUntil()}
	if n.fits(d, e.c.unavailable(n, l, w.id)) {
		if l.delay == nil {
			return nil
		}
		return o
	}

	occupied := e.c.occupied(l)
	own, needed := n.shortfall(d, occupied), n.usable(d)
	if own.missingSlots > 0 {
		o.MissingSlots, o.Shortage = own.missingSlots, e.c.pools.find(l.name).shortage(d)
	}
	if own == (shortfall{}) { // so the claim on a free slot is what matters
		needed = needed.Without(occupied)
		o.OnlyBehind = l.delay == nil
	}
	var ahead shortfall
	if claimant := n.queue.Claimant(w.id, needed); claimant != nil && own.missingSlots == 0 {
		ahead = n.shortfall(claimant.options.demand(), occupied)
		o.Behind = e.c.waiterInfo(claimant)
		e.steps -= int(o.Behind.Together) // waiterInfo has visited each part of that acquire
	}
	e.nameHolders(o, l, own, ahead)
	return o
}

// shortfall returns what an acquire would lack if nobody claimed a slot.
func (n *namedSlots) shortfall(d claims.Demand, occupied inventory.Set) shortfall {
	switch usable := n.usable(d); {
	case usable.Len() < d.Weight:
		return shortfall{missingSlots: d.Weight - usable.Len()}
	case !n.fits(d, occupied):
		return shortfall{named: &usable}
	}
	return shortfall{}
}
