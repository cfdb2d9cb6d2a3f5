package dlmv1

// The limits of pools; see [ChangePool].
const (
	// MaxPools is the number of pools in a cluster.
	MaxPools = 1000
	// MaxPoolSlots is the size of one pool.
	MaxPoolSlots = 1000
	// MaxDisabledSlots counts those of all pools together, except named ones.
	MaxDisabledSlots = 10_000
	// MaxSlotTextBytes is the length of the explanation, and of the label, that a disabled slot keeps.
	MaxSlotTextBytes = 256
)

// HasFreeSlot reports whether a slot in service has no holder. An exclusive hold has them all.
func (p *PoolInfo) HasFreeSlot() bool {
	return !p.GetExclusive() && p.GetTaken()-p.GetDraining() < p.GetInService()
}

// Blocked reports whether the pool has a free slot, but grants none because its next waiter needs more
// slots than are in service for it. No release ends that.
func (p *PoolInfo) Blocked() bool { return p.HasFreeSlot() && p.GetMissingSlots() > 0 }
