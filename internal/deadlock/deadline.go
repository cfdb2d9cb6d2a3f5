package deadlock

import (
	"math"
	"time"
)

// nearDeadline is the time within which a timeout or hold limit must end a cycle for the cycle to go
// unreported. Threaded services form many cycles with short timeouts, which end before an operator
// could act.
const nearDeadline = time.Minute

// horizon is the cluster time up to which a search expects timeouts and hold limits to expire.
type horizon uint64

// never is the horizon of a search for cycles that have no deadline at all.
const never horizon = math.MaxUint64

// includes reports whether a deadline, which is 0 if there is none, expires by the horizon.
func (h horizon) includes(deadline uint64) bool { return deadline != 0 && deadline <= uint64(h) }

// IncludeDistantDeadlines makes Report also find the cycles that a timeout or hold limit will end, if
// that is more than a minute away. now is the current cluster time. The report of such a cycle always
// has a Doubt.
func (g *Graph) IncludeDistantDeadlines(now uint64) {
	g.now = now
	g.horizon = horizon(now + uint64(nearDeadline))
}

// earliestDeadline returns the first timeout or hold limit in a cycle, or 0.
func earliestDeadline(cycle []block) (earliest uint64) {
	consider := func(deadline uint64) {
		if deadline != 0 && (earliest == 0 || deadline < earliest) {
			earliest = deadline
		}
	}
	for _, b := range cycle {
		consider(b.wait.WaitDeadline)
		for _, h := range b.relievingHolds() {
			consider(h.HoldDeadline)
		}
	}
	return earliest
}

// relievingHolds returns the holds whose end may unblock the wait. In a semaphore, any holder's permits
// help.
func (b block) relievingHolds() (holds []*pinnedHold) {
	blocker, held := b.by.(*pinnedHold)
	if !held {
		return nil
	}
	if b.wait.Weight == 0 {
		return []*pinnedHold{blocker}
	}
	for _, h := range b.wait.queue.holds {
		if b.wait.blockedBy(h) {
			holds = append(holds, h)
		}
	}
	return holds
}
