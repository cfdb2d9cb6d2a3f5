package core

// firstDamagedBit is the lowest bit of lastWaiter that Damage sets. No simulation counts that high.
const firstDamagedBit = 40

// Damage simulates a bit flip in memory; only the simulator calls it. The bit does not affect the
// outcome of any request, so only comparing state hashes with other members can reveal it.
func (c *Core) Damage(which uint64) { c.lastWaiter |= 1 << (firstDamagedBit + which%8) }

// Damaged reports whether Damage has changed the state.
func (c *Core) Damaged() bool { return c.lastWaiter>>firstDamagedBit != 0 }
