package dlmv1

// The limits of pools; see [ChangePool].
const (
	// MaxPools is the number of pools in a cluster.
	MaxPools = 1000
	// MaxPoolSlots is the size of one pool.
	MaxPoolSlots = 1000
	// MaxDisabledSlots counts those of all pools together, except named ones.
	MaxDisabledSlots = 10_000
	// MaxSlotTextBytes is the length of a reason, and of the label that is kept with it.
	MaxSlotTextBytes = 256
	// MaxSlotReasons is how many reasons operators can give a slot. Its last holder can add one more,
	// because a release must not fail.
	MaxSlotReasons = 4
)

// HasFreeSlot reports whether a slot in service has no holder. An exclusive hold has them all.
func (p *PoolInfo) HasFreeSlot() bool {
	return !p.GetExclusive() && p.GetTaken()-p.GetDraining() < p.GetInService()
}

// Blocked reports whether waiters need more slots than are in service for them. No release ends that.
// A named pool is blocked if it has shortages, although it may serve other waiters. Another pool is
// blocked if it has a free slot, but grants none because of its next waiter.
func (p *PoolInfo) Blocked() bool {
	return len(p.GetShortages()) > 0 || p.HasFreeSlot() && p.GetMissingSlots() > 0
}
