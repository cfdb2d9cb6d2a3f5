package acquiring

import (
	"math"
	"slices"
	"sort"

	dlmv1 "dlm/api/dlm/v1"
	"dlm/client"
	"dlm/cmd/dlm/internal/view/lockview"
)

// obstacle is what keeps an acquire from one lock. The server explains only queued acquires, and a
// try or a timed-out wait is not queued. So this file derives the obstacle from the lock's listing.
type obstacle struct {
	lock client.LockInfo
	own  *dlmv1.Waiter // the acquire

	holders      []*dlmv1.Holder // those that conflict with it, oldest first
	missingSlots uint64          // as in dlmv1.Obstacle
	ahead        int             // the number of waiters that are served before it
	next         *dlmv1.Waiter   // the first of them

	shortage     *lockview.Shortage // in a named pool: the disabled slots behind missingSlots, if they are known
	blockedSince uint64             // in a named pool: since when the holds and claims have left it too few slots

	// beyond is what next waits for, at this lock or another. It is set only if behindNext is true.
	beyond *dlmv1.Obstacle
}

// obstacleAt returns the obstacle of an acquire. If it is not queued, own.Since gives its position.
func obstacleAt(l client.LockInfo, own *dlmv1.Waiter) obstacle {
	at := positionOf(l, own)
	if at >= 0 {
		own = l.GetWaiters()[at]
	}
	o := obstacle{lock: l, own: own, missingSlots: missingSlots(l, own)}
	if ahead := waitersAhead(l, own, at); l.GetPool().GetNamed() {
		o.findClaimants(ahead, at >= 0)
	} else {
		o.holders, o.ahead = conflictingHolds(l, l.GetHolders(), own), len(ahead)
		if o.ahead > 0 {
			o.next = ahead[0]
		}
	}
	if o.behindNext() {
		if holders := conflictingHolds(l, l.GetHolders(), o.next); len(holders) > 0 {
			o.beyond = &dlmv1.Obstacle{Lock: l.GetLock(), Holders: holders}
		}
	}
	return o
}

// positionOf returns the index of an acquire among a lock's waiters, or -1.
func positionOf(l client.LockInfo, own *dlmv1.Waiter) int {
	return slices.IndexFunc(l.GetWaiters(), func(w *dlmv1.Waiter) bool { return w.GetSession() == own.GetSession() })
}

// waitersAhead returns the waiters whose turn comes before that of the acquire at a position.
func waitersAhead(l client.LockInfo, own *dlmv1.Waiter, at int) (ahead []*dlmv1.Waiter) {
	if own.GetReplaces() != 0 {
		return nil
	}
	for i, w := range l.GetWaiters() {
		switch {
		case w.GetReplaces() != 0:
			ahead = slices.Insert(ahead, 0, w)
		case i < at, at < 0 && w.GetSince() <= own.GetSince():
			ahead = append(ahead, w)
		}
	}
	return ahead
}

// closed reports whether the lock would be refused even without holders and waiters.
func (o obstacle) closed() bool { return o.missingSlots > 0 || o.lock.GetDelayedUntil() != 0 }

func (o obstacle) exists() bool { return o.closed() || len(o.holders) > 0 || o.next != nil }

// behindNext reports whether the next waiter is the one to name, rather than a holder.
func (o obstacle) behindNext() bool {
	if o.next == nil {
		return false
	}
	return missingSlots(o.lock, o.next) > 0 || (len(o.holders) == 0 && o.missingSlots == 0)
}

// since returns the stamp from which the oldest cause has existed. It is 0 for a closed lock, where
// nobody is to blame, and the greatest stamp if there is no cause.
func (o obstacle) since() uint64 {
	if o.closed() {
		return 0
	}
	if o.lock.GetPool().GetNamed() && o.exists() {
		return o.blockedSince
	}
	since := uint64(math.MaxUint64)
	if len(o.holders) > 0 {
		// A semaphore is in the way only from the grant that has left too few permits.
		suffice := func(last int) bool { return len(conflictingHolds(o.lock, o.holders[:last+1], o.own)) > 0 }
		since = o.holders[sort.Search(len(o.holders)-1, suffice)].GetGranted()
	}
	if o.next != nil {
		since = min(since, o.next.GetSince())
	}
	return since
}

// conflictingHolds returns those of some holds that would keep a waiter out if the lock had no others.
func conflictingHolds(l client.LockInfo, holds []*dlmv1.Holder, w *dlmv1.Waiter) []*dlmv1.Holder {
	isUpgraded := func(h *dlmv1.Holder) bool { return h.GetToken() == w.GetReplaces() }
	others := slices.DeleteFunc(slices.Clone(holds), isUpgraded)
	switch {
	case len(others) == 0:
		return nil
	case l.GetPool().GetNamed():
		return conflictingNamedHolds(holds, w)
	case w.GetMode() == dlmv1.Mode_MODE_EXCLUSIVE, others[0].GetMode() == dlmv1.Mode_MODE_EXCLUSIVE:
		return others
	case l.GetPool() != nil:
		return conflictingSlotHolds(l, holds, w)
	}
	free := l.GetPermits()
	for _, h := range holds {
		free -= min(free, h.GetWeight())
	}
	if w.GetWeight() > free {
		return others
	}
	return nil
}

func conflictingSlotHolds(l client.LockInfo, holds []*dlmv1.Holder, w *dlmv1.Waiter) (holders []*dlmv1.Holder) {
	if missingSlots(l, w) > 0 { // no release would help
		return nil
	}
	free := usableSlots(l, w, allSlots)
	for _, h := range holds {
		if n := usableSlots(l, w, h.GetSlots()); n > 0 {
			free -= min(free, n)
			holders = append(holders, h)
		}
	}
	if free >= w.GetWeight() {
		return nil
	}
	return holders
}

func missingSlots(l client.LockInfo, w *dlmv1.Waiter) uint64 {
	if l.GetPool() == nil {
		return 0
	}
	if l.GetPool().GetNamed() {
		return w.GetWeight() - min(w.GetWeight(), matchesOf(w).Len())
	}
	return w.GetWeight() - min(w.GetWeight(), usableSlots(l, w, allSlots))
}

var allSlots = []*dlmv1.SlotRange{{Count: dlmv1.MaxPoolSlots}}

// usableSlots counts those of some slots of a pool that are in service for a waiter.
func usableSlots(l client.LockInfo, w *dlmv1.Waiter, slots []*dlmv1.SlotRange) (n uint64) {
	pool := lockview.PoolOf(l)
	end := pool.GetSize()
	if below := w.GetSlotsBelow(); below != 0 {
		end = min(end, below)
	}
	for _, r := range slots {
		for slot := r.GetFirst(); slot < min(r.GetFirst()+r.GetCount(), end); slot++ {
			if pool.SlotInService(slot) {
				n++
			}
		}
	}
	return n
}
