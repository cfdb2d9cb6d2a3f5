package core

import (
	"slices"
	"strings"

	dlmv1 "dlm/api/dlm/v1"
	"dlm/core/internal/container"
	"dlm/core/internal/fleethealth"
	"dlm/core/internal/permission"
	"dlm/internal/fleetvalue"
)

// fleetFinder tells fleets from locks that merely have such names, and collects the facts about them.
// It serves one read.
type fleetFinder struct {
	c        *Core
	readable container.NameSet
	budget   int // the holds, waiters and slots that it may still examine

	pasts     map[string]*fleetPast // nil until the history has been read
	pastNames []string              // its keys, by their latest records
}

// fleetPast is the history of a name's two locks.
type fleetPast struct {
	members []*dlmv1.EndedHold // newest first
	owners  map[uint64]bool    // the sessions that have held a partition
}

func (c *Core) newFleetFinder(readable container.NameSet, budget int) *fleetFinder {
	return &fleetFinder{c: c, readable: readable, budget: budget}
}

func (f *fleetFinder) exhausted() bool { return f.budget <= 0 }

func (f *fleetFinder) charge(records int) {
	f.budget -= records
	f.c.scanned += uint64(records)
}

func (f *fleetFinder) mayRead(fleet string) bool {
	return f.readable.Has(fleet+fleetvalue.MembersSuffix) && f.readable.Has(fleet+fleetvalue.PartitionsSuffix)
}

// candidates returns the sorted names that may be those of fleets. There is one more than the budget
// allows to examine, if so many exist.
func (f *fleetFinder) candidates(prefix string) (names []string) {
	add := func(lock string) {
		f.c.scanned++
		if name, ok := fleetOf(lock); ok && fleetHasPrefix(name, prefix) && f.mayRead(name) {
			names = append(names, name)
		}
	}
	for l := range f.c.locks.ofFleets.In(f.readable.Narrow(prefix, "")) {
		add(l.name)
		if len(names) > 2*f.budget { // a fleet has two locks
			break
		}
	}
	for _, p := range f.c.pools {
		add(p.name)
	}
	slices.Sort(names)
	return slices.Compact(names)
}

// past reads the history once for all fleets.
func (f *fleetFinder) past(name string) *fleetPast {
	if f.pasts == nil {
		f.readHistory()
	}
	if past := f.pasts[name]; past != nil {
		return past
	}
	return &fleetPast{}
}

func (f *fleetFinder) readHistory() {
	f.pasts = map[string]*fleetPast{}
	for r := range f.c.history.Search(&dlmv1.ListHistory{}, &f.c.scanned) {
		name, ok := fleetOf(r.Lock)
		if !ok || r.Mode != dlmv1.Mode_MODE_SHARED {
			continue
		}
		past := f.pasts[name]
		if past == nil {
			past = &fleetPast{owners: map[uint64]bool{}}
			f.pasts[name], f.pastNames = past, append(f.pastNames, name)
		}
		if strings.HasSuffix(r.Lock, fleetvalue.MembersSuffix) {
			past.members = append(past.members, r)
		} else {
			past.owners[r.Session] = true
		}
	}
}

// stopped lists the former fleets with n, latest first. Only the history knows them.
func (f *fleetFinder) stopped(prefix string) (fleets []*dlmv1.StoppedFleet) {
	if f.pasts == nil {
		f.readHistory()
	}
	for _, name := range f.pastNames {
		past := f.pasts[name]
		worked := func(r *dlmv1.EndedHold) bool { return len(r.Slots) == 1 && past.owners[r.Session] }
		wanted := fleetHasPrefix(name, prefix) && f.mayRead(name)
		if wanted && !f.c.hasFleetLock(name) && slices.ContainsFunc(past.members, worked) {
			fleets = append(fleets, &dlmv1.StoppedFleet{Name: name, Stopped: past.members[0].Ended})
		}
	}
	return fleets
}

func (c *Core) hasFleetLock(fleet string) bool {
	members, partitions := fleet+fleetvalue.MembersSuffix, fleet+fleetvalue.PartitionsSuffix
	return c.locks.byName[members] != nil || c.locks.byName[partitions] != nil || c.pools.find(partitions) != nil
}

// find returns nil unless the name is that of a fleet that the caller may read.
func (f *fleetFinder) find(name string) *fleethealth.Facts {
	if !f.mayRead(name) {
		return nil
	}
	c := f.c
	members, partitions := c.locks.byName[name+fleetvalue.MembersSuffix], c.locks.byName[name+fleetvalue.PartitionsSuffix]
	p := c.pools.find(name + fleetvalue.PartitionsSuffix)
	facts := &fleethealth.Facts{Name: name, Now: c.now, Pool: p != nil}
	memberships, permits := c.plainPermits(members), c.plainPermits(partitions)
	f.addMembers(facts, members)
	switch {
	case p != nil:
		facts.Slots = p.fleetSlots(memberships)
	case permits != 0:
		facts.N = permits
	default:
		facts.N = memberships
	}
	f.addHolds(facts, partitions)
	f.charge(1 + len(facts.Slots))
	if !f.isFleet(facts, memberships, permits) {
		return nil
	}
	return facts
}

// plainPermits returns the permits of a semaphore that is not a pool, or else 0. l may be nil.
func (c *Core) plainPermits(l *lock) uint64 {
	if l == nil || c.semaphoreOf(l) == nil || c.pools.find(l.name) != nil {
		return 0
	}
	return c.semaphoreOf(l).total
}

// isFleet looks for evidence of workers, so that an unrelated lock raises no alarm. memberships and
// permits are the plainPermits of the two locks.
func (f *fleetFinder) isFleet(facts *fleethealth.Facts, memberships, permits uint64) bool {
	answers := func(m fleethealth.Party) bool {
		_, ok := fleetvalue.ParseMember(m.Value)
		return ok
	}
	hasValue := func(m fleethealth.Party) bool { return len(m.Value) > 0 }
	switch {
	case !facts.Pool && facts.N == 0:
		return false
	case slices.ContainsFunc(facts.Members, answers):
		return true
	case memberships != 0 && (facts.Pool || permits == memberships): // workers of 0.12 have no values
		return !slices.ContainsFunc(facts.Members, hasValue)
	case !facts.Pool && len(facts.Members) > 0:
		return false
	}
	past := f.past(facts.Name)
	if facts.Pool { // it awaits workers, unless it has had only other users
		return len(past.members) > 0 || len(past.owners)+len(facts.Holds) == 0
	}
	owners := map[uint64]bool{}
	for _, h := range facts.Holds {
		owners[h.Session] = true
	}
	return slices.ContainsFunc(past.members, func(r *dlmv1.EndedHold) bool { return owners[r.Session] }) // it is leaving
}

func partyOf(s *session, token, since uint64, o *acquireOptions) fleethealth.Party {
	return fleethealth.Party{
		Session: s.id, Label: s.label, Who: permission.ClientName(s.who), TTL: s.ttl, Expires: s.deadline(),
		Token: token, Since: since, Value: o.get().value,
	}
}

// addMembers adds the users of NAME/members, which may be nil.
func (f *fleetFinder) addMembers(facts *fleethealth.Facts, l *lock) {
	if l == nil {
		return
	}
	f.charge(l.holds.Len + l.waiters.Len)
	for h := range l.holds.All() {
		if h.mode == dlmv1.Mode_MODE_SHARED && !h.revoked {
			facts.Members = append(facts.Members, partyOf(h.session, h.token, h.granted, h.options))
		}
	}
	for w := range l.waiters.All() {
		if w.mode == dlmv1.Mode_MODE_SHARED {
			facts.Queue = append(facts.Queue, partyOf(w.session, 0, w.since, w.options))
		}
	}
}

// addHolds adds the holds of NAME/partitions, which may be nil. It skips those that no worker would have.
func (f *fleetFinder) addHolds(facts *fleethealth.Facts, l *lock) {
	if l == nil {
		return
	}
	f.charge(l.holds.Len)
	facts.Holds = make([]fleethealth.Hold, 0, l.holds.Len)
	for h := range l.holds.All() {
		if slots := h.slots(); len(slots) == 1 && slots[0].Count == 1 {
			party := partyOf(h.session, h.token, h.granted, h.options)
			facts.Holds = append(facts.Holds, fleethealth.Hold{Party: party, Slot: facts.SlotOf(slots[0]), Revoked: h.revoked})
		}
	}
}

// fleetSlots lists the slots that a fleet divides. Workers that state an n get only those below it.
func (p *pool) fleetSlots(n uint64) (slots []fleethealth.Slot) {
	if n == 0 {
		n = p.size
	}
	for number := range min(n, p.size) {
		_, disabled := p.searchDisabled(number)
		slot := fleethealth.Slot{Number: number, OutOfService: disabled}
		if p.named != nil {
			if !p.named.inventory.Present().Has(number) {
				continue
			}
			slot.Name = p.named.inventory.At(int(number)).Name
		}
		slots = append(slots, slot)
	}
	return slots
}
