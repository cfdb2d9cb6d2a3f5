package dlmv1

// The limits of pools; see [ChangePool].
const (
	// MaxPools is the number of pools in a cluster.
	MaxPools = 1000
	// MaxPoolSlots is the size of one pool.
	MaxPoolSlots = 1000
	// MaxDisabledSlots is the maximum number of disabled slots in all pools together. Named slots do
	// not count.
	MaxDisabledSlots = 10_000
	// MaxSlotTextBytes is the maximum length of a reason for disabling a slot, and of its author's
	// label.
	MaxSlotTextBytes = 256
	// MaxSlotReasons is how many reasons operators can give a slot. Holders can raise that by one,
	// because a release must not fail.
	MaxSlotReasons = 4
)

// HasFreeSlot reports whether a slot in service has no holder. An exclusive hold occupies all slots.
func (p *PoolInfo) HasFreeSlot() bool {
	return !p.GetExclusive() && p.GetTaken()-p.GetDraining() < p.GetInService()
}

// Blocked reports whether some waiters need more slots than are in service for them, so that no release
// can help them. A named pool is blocked if it lists a Shortage, although it may serve other waiters.
// An unnamed pool is blocked if it has a free slot, but its next waiter lacks slots in service and so
// holds up the queue.
func (p *PoolInfo) Blocked() bool {
	return len(p.GetShortages()) > 0 || p.HasFreeSlot() && p.GetMissingSlots() > 0
}
