package dlmv1

// The limits of pools; see [ChangePool].
const (
	// MaxPools is the number of pools in a cluster.
	MaxPools = 1000
	// MaxPoolSlots is the size of one pool.
	MaxPoolSlots = 1000
	// MaxDisabledSlots counts those of all pools together.
	MaxDisabledSlots = 10_000
	// MaxSlotTextBytes is the length of the explanation, and of the label, that a disabled slot keeps.
	MaxSlotTextBytes = 256
)
