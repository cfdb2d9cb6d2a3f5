package lockview

import (
	"fmt"
	"slices"

	"dlm/client"
	"dlm/cmd/internal/human"
)

// PoolOf returns the pool of a lock, which is zero if the lock is not a pool.
func PoolOf(l client.LockInfo) client.PoolInfo { return client.PoolInfo{PoolInfo: l.GetPool()} }

// PoolBlocked is the state of a pool that has free slots, but whose waiters need more slots than are in
// service.
const PoolBlocked = "blocked"

// PoolState says in a word whether a pool has slots to grant. It is "" if there is no pool.
func PoolState(p client.PoolInfo) string {
	switch {
	case p.PoolInfo == nil:
		return ""
	case p.GetExclusive():
		return "exclusive"
	case p.Paused():
		return "paused"
	case freeSlots(p) == 0:
		return "full"
	case p.Blocked():
		return PoolBlocked
	}
	return "available"
}

func freeSlots(p client.PoolInfo) uint64 { return p.GetInService() + p.GetDraining() - p.GetTaken() }

// PoolSupply says what a pool can offer to an acquire. If below is not 0, the acquire can use only slots
// with lower numbers. The result is "" if there is no pool, or if only an exclusive hold is in the way.
func PoolSupply(p client.PoolInfo, below uint64) string {
	switch {
	case p.Paused():
		return "the pool is paused"
	case p.PoolInfo == nil || p.GetExclusive():
		return ""
	case freeSlots(p) == 0:
		return "the pool is full"
	case below != 0 && below < p.GetSize():
		return fmt.Sprintf("limited to slots below %d", below)
	}
	return fmt.Sprintf("the pool has %d free", freeSlots(p))
}

// poolNote says why a party waits for slots, or that it holds some that are out of service.
func (p Party) poolNote(pool client.PoolInfo) string {
	switch {
	case pool.PoolInfo == nil || p.Weight == 0:
		return ""
	case p.Token == 0 && p.Selector != "" && ShortageOf(pool, p) != nil:
		return "selects " + human.Printable(p.Selector) + ", too few in service"
	case p.Selector != "":
		return "selects " + human.Printable(p.Selector)
	case p.Token == 0:
		return PoolSupply(pool, p.SlotsBelow)
	case slices.ContainsFunc(p.Slots, func(slot uint64) bool { return !pool.SlotInService(slot) }):
		return "draining"
	}
	return ""
}
