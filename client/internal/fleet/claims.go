package fleet

import (
	"container/list"
	"slices"
	"time"
)

// MaxWaiting bounds a member's unanswered acquires, and separately its unanswered changes of partitions'
// values. So a large share leaves room in the session's window for the application's other calls.
const MaxWaiting = 64

// A Claim identifies one acquire of a partition, and then its hold.
type Claim uint64

// Claims tracks the claims that count towards a fleet member's share, which is the number of partitions
// that it should hold. A claim that was dropped or has ended no longer counts, even while its work is
// still stopping. The zero value has a share of 0.
type Claims struct {
	share   int
	waiting []Claim                 // oldest first
	held    list.List               // of Claim, in the order of their grants
	places  map[Claim]*list.Element // in held
	latest  Claim
	resume  time.Duration // no acquire starts before this time
}

// SetShare sets the number of partitions to have.
func (c *Claims) SetShare(share int) { c.share = share }

// Granted records a grant, and reports whether to start its work. It is false for a claim that was
// dropped while its grant was in flight.
func (c *Claims) Granted(claim Claim) bool {
	if !c.Withdraw(claim) {
		return false
	}
	if c.places == nil {
		c.places = map[Claim]*list.Element{}
	}
	c.places[claim] = c.held.PushBack(claim)
	return true
}

// Ended records that an acquire has failed or that a hold is lost. Unless the claim had been dropped,
// a pause precedes the next acquire, because that may fail at once too.
func (c *Claims) Ended(now time.Duration, claim Claim) {
	if c.Withdraw(claim) {
		c.resume = now + Pause
	}
}

// Withdraw drops one claim, and reports whether it still counted.
func (c *Claims) Withdraw(claim Claim) (counted bool) {
	if place := c.places[claim]; place != nil {
		c.held.Remove(place)
		delete(c.places, claim)
		return true
	}
	i := slices.Index(c.waiting, claim)
	if i >= 0 {
		c.waiting = slices.Delete(c.waiting, i, i+1)
	}
	return i >= 0
}

// Drop returns the claims beyond the share, which the caller must cancel. Acquires go before holds,
// since cancelling one stops no work. The newest go first, so that old work keeps its warm caches.
func (c *Claims) Drop() (dropped []Claim) {
	for c.missing() < 0 {
		claim := c.newest()
		c.Withdraw(claim)
		dropped = append(dropped, claim)
	}
	return dropped
}

func (c *Claims) newest() Claim {
	if len(c.waiting) > 0 {
		return c.waiting[len(c.waiting)-1]
	}
	return c.held.Back().Value.(Claim)
}

// Next returns when the next acquire is due, or false if none is until something else happens.
func (c *Claims) Next() (at time.Duration, ok bool) {
	return c.resume, c.missing() > 0 && len(c.waiting) < MaxWaiting
}

// Begin returns the new claims that are due. The caller must start an acquire for each.
func (c *Claims) Begin(now time.Duration) (begun []Claim) {
	for {
		if at, ok := c.Next(); !ok || now < at {
			return begun
		}
		c.latest++
		c.waiting, begun = append(c.waiting, c.latest), append(begun, c.latest)
	}
}

func (c *Claims) missing() int { return c.share - len(c.waiting) - c.held.Len() }
