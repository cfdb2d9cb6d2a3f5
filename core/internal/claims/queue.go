// Package claims orders the waiters of a pool with named slots.
//
// A waiter claims (reserves) all slots in service that it matches, unless they are fewer than it needs.
// For a waiter that accepts a disabled slot, every slot counts as in service.
// An exclusive waiter claims everything. Nobody gets a slot that an older waiter claims. So the oldest
// waiter with claims waits only for holders and cannot starve, and it delays nobody who wants other
// slots.
//
// Waiters with the same Demand form a group. A group's oldest waiter claims all that the others could
// get, so each decision looks at one waiter for each group, however long the queue is.
package claims

import (
	"cmp"
	"iter"
	"slices"

	"dlm/core/internal/container"
	"dlm/internal/inventory"
)

// Demand is what an acquire asks of a pool. The zero value is an exclusive acquire.
type Demand struct {
	Selector inventory.Selector
	Below    uint64 // it accepts only slots whose numbers are below this
	Weight   uint64 // how many slots it needs; 0 if it is exclusive

	EvenDisabled bool // it also accepts a slot that is out of service
}

// Everything returns the slots that an exclusive acquire matches and claims. The set is not empty, even
// if no slot is in service.
func Everything() inventory.Set { return inventory.Below(inventory.MaxSlots) }

// Exclusive reports whether the acquire takes the whole pool.
func (d Demand) Exclusive() bool { return d.Weight == 0 }

// Matches returns the slots that the acquire accepts, in service or not.
func (d Demand) Matches(v *inventory.Inventory) inventory.Set {
	if d.Exclusive() {
		return Everything()
	}
	return v.Select(d.Selector).And(inventory.Below(d.Below))
}

// Queue indexes the waiters of one pool. W is the caller's record of a waiter, and IDs grow with arrival.
type Queue[W any] struct {
	inventory *inventory.Inventory
	inService inventory.Set

	groups   []*group[W] // by the ID of their oldest waiter
	byDemand map[Demand]*group[W]
	byID     map[uint64]*member[W]

	// These cache the last result of Matches. One acquire needs it several times, and evaluating a
	// selector costs a step for each slot.
	recent        Demand // never an exclusive one
	recentMatches inventory.Set
}

type group[W any] struct {
	demand          Demand
	matches, claims inventory.Set
	members         container.List[member[W], inGroup[W]] // by ID; never empty
}

type member[W any] struct {
	id     uint64
	waiter W
	group  *group[W]
	link   container.Node[member[W]]
}

type inGroup[W any] struct{}

func (inGroup[W]) Of(m *member[W]) *container.Node[member[W]] { return &m.link }

// NewQueue returns an empty queue.
func NewQueue[W any](v *inventory.Inventory, inService inventory.Set) *Queue[W] {
	return &Queue[W]{
		inventory: v, inService: inService,
		byDemand: map[Demand]*group[W]{}, byID: map[uint64]*member[W]{},
	}
}

// InService returns the slots that can be granted.
func (q *Queue[W]) InService() inventory.Set { return q.inService }

// SetInService changes the slots that can be granted, and recomputes the claims.
func (q *Queue[W]) SetInService(slots inventory.Set) {
	q.inService = slots
	for _, g := range q.groups {
		g.claims = q.claimsOf(g)
	}
}

// Usable returns the slots that a shared acquire would take if they were free.
func (q *Queue[W]) Usable(d Demand) inventory.Set { return q.grantable(d, q.Matches(d)) }

// grantable returns those of a demand's matches that it may get.
func (q *Queue[W]) grantable(d Demand, matches inventory.Set) inventory.Set {
	if d.EvenDisabled {
		return matches
	}
	return matches.And(q.inService)
}

func (q *Queue[W]) claimsOf(g *group[W]) inventory.Set {
	usable := q.grantable(g.demand, g.matches)
	switch {
	case g.demand.Exclusive():
		return g.matches
	case usable.Len() < g.demand.Weight:
		return inventory.Set{}
	}
	return usable
}

// Len returns the number of waiters.
func (q *Queue[W]) Len() int { return len(q.byID) }

// Groups returns the number of different demands.
func (q *Queue[W]) Groups() int { return len(q.groups) }

// Waiting returns the number of waiters with a demand.
func (q *Queue[W]) Waiting(d Demand) int {
	if g := q.byDemand[d]; g != nil {
		return g.members.Len
	}
	return 0
}

// Shortages yields the demands that have too few matches in service, each with its number of waiters.
// The one with the oldest waiter is first.
func (q *Queue[W]) Shortages() iter.Seq2[Demand, int] {
	return func(yield func(Demand, int) bool) {
		for _, g := range q.groups {
			if g.claims.Empty() && !yield(g.demand, g.members.Len) {
				return
			}
		}
	}
}

// Matches returns the slots that a demand accepts, in service or not. It uses a stored result if it
// can.
func (q *Queue[W]) Matches(d Demand) inventory.Set {
	if g := q.byDemand[d]; g != nil {
		return g.matches
	}
	if d.Exclusive() {
		return Everything()
	}
	if d != q.recent {
		q.recent, q.recentMatches = d, d.Matches(q.inventory)
	}
	return q.recentMatches
}

// Push adds the youngest waiter.
func (q *Queue[W]) Push(id uint64, d Demand, waiter W) {
	g := q.byDemand[d]
	if g == nil {
		g = &group[W]{demand: d, matches: d.Matches(q.inventory)}
		g.claims = q.claimsOf(g)
		q.byDemand[d] = g
		q.groups = append(q.groups, g)
	}
	m := &member[W]{id: id, waiter: waiter, group: g}
	g.members.Push(m)
	q.byID[id] = m
}

// Remove removes a waiter.
func (q *Queue[W]) Remove(id uint64) {
	m := q.byID[id]
	g := m.group
	delete(q.byID, id)
	if g.members.First != m {
		g.members.Remove(m)
		return
	}
	at := q.olderGroups(id)
	q.groups = slices.Delete(q.groups, at, at+1)
	g.members.Remove(m)
	if next := g.members.First; next != nil {
		q.groups = slices.Insert(q.groups, q.olderGroups(next.id), g)
	} else {
		delete(q.byDemand, g.demand)
	}
}

// olderGroups counts the groups whose oldest waiter has an ID below id. The ID 0 stands for a new
// acquire, which is younger than all waiters.
func (q *Queue[W]) olderGroups(id uint64) int {
	if id == 0 {
		return len(q.groups)
	}
	n, _ := slices.BinarySearchFunc(q.groups, id, func(g *group[W], id uint64) int {
		return cmp.Compare(g.members.First.id, id)
	})
	return n
}

// ClaimedBefore returns the slots that the waiters with IDs below id claim. The ID 0 stands for a new
// acquire, which is younger than all waiters.
func (q *Queue[W]) ClaimedBefore(id uint64) (claimed inventory.Set) {
	for _, g := range q.groups[:q.olderGroups(id)] {
		claimed = claimed.Or(g.claims)
	}
	return claimed
}

// MatchedBefore returns the slots that the waiters with IDs below id match, or that any waiter matches
// if id is 0.
func (q *Queue[W]) MatchedBefore(id uint64) (matched inventory.Set) {
	for _, g := range q.groups[:q.olderGroups(id)] {
		matched = matched.Or(g.matches)
	}
	return matched
}

// Claimant returns the oldest waiter before an ID that claims one of the slots, or the zero value.
func (q *Queue[W]) Claimant(id uint64, slots inventory.Set) (waiter W) {
	for _, g := range q.groups[:q.olderGroups(id)] {
		if g.claims.Overlaps(slots) {
			return g.members.First.waiter
		}
	}
	return waiter
}

// Candidates yields, oldest first, the waiters for which enough slots are neither taken nor claimed.
// The queue must not change meanwhile.
func (q *Queue[W]) Candidates(taken inventory.Set) iter.Seq[W] {
	return func(yield func(W) bool) {
		for _, g := range q.groups {
			fits := taken.Empty()
			if !g.demand.Exclusive() {
				fits = g.claims.Without(taken).Len() >= g.demand.Weight
			}
			if fits && !yield(g.members.First.waiter) {
				return
			}
			taken = taken.Or(g.claims)
		}
	}
}
