package enclosing

import (
	"slices"
	"sync"
	"sync/atomic"

	"dlm/client"
	"dlm/cmd/dlm/internal/cli/exit"
)

// Entry describes how a `dlm lock` wants to hold a lock. Each nested `dlm lock` that the gate admits is
// an entry, and gets an ID.
type Entry struct {
	Within          uint64 // the ID of the entry that it runs under, or 0 for the outermost command
	Shared          bool
	Permits, Weight uint64 // 0 unless it uses the lock as a semaphore
	Pool            bool   // it has a Weight, but no Permits
	Selector        string // only with Pool
	Try             bool
}

// gate decides when a nested `dlm lock` may run under the enclosing hold of the same lock. Siblings,
// which have the same parent, exclude each other as they would on the server. A command never waits for
// one that encloses it. An exclusive command also waits for exclusive commands that run under other,
// shared parents. It does not wait for those parents themselves, because two shared commands that each
// start an exclusive one would then deadlock.
//
// Commands with --permits divide the weight of the nearest enclosing command with --permits, or all
// permits under an exclusive hold. They never ask the server for more: outer commands that hold all
// permits and wait for one more would deadlock. They divide its slots in the same way. The command whose
// permits and slots they divide is called their lender.
type gate struct {
	lock  string
	outer admitted // the hold on the server

	foundPool atomic.Bool // the server has said that the lock is a pool

	mu      sync.Mutex
	last    uint64              // the last ID given to an entry
	inside  map[uint64]admitted // the running entries, by ID
	parents map[uint64]uint64   // each entry's Within, even after it has left
	left    chan struct{}       // closed when an entry leaves
}

// admitted is an entry that the gate has let in, or the outer hold.
type admitted struct {
	Entry
	lender uint64 // the entry whose permits it uses, or 0 for the outer hold
	slots  []uint64

	named    []client.Slot // its slots as it got them, if they have names
	lendable []client.Slot // the same, but dirty once they have been lent
}

// enter waits until the entry is admitted, and returns its ID. It fails instead of waiting if e.Try is
// set, or once gone is closed.
func (g *gate) enter(e Entry, gone <-chan struct{}) (id uint64, err error) {
	for {
		id, left, err := g.try(e)
		if id != 0 || err != nil {
			return id, err
		}
		if !e.Try {
			select {
			case <-left:
				continue
			case <-gone:
			}
		}
		return 0, exit.Errorf(exit.NotAcquired, "another command under the same 'dlm lock' is using %q", g.lock)
	}
}

// try admits the entry, or returns a channel to wait for, or says why it can never be admitted.
func (g *gate) try(e Entry) (id uint64, left <-chan struct{}, err error) {
	g.mu.Lock()
	defer g.mu.Unlock()
	lender := g.lenderOf(e)
	slots, enough, err := g.share(lender, e)
	if err != nil {
		return 0, nil, err
	}
	blocked := false
	for other, o := range g.inside {
		sibling, compatible := o.Within == e.Within, o.Shared && e.Shared
		if sibling && !compatible || !o.Shared && !e.Shared && !g.encloses(other, e) {
			blocked = true
		}
	}
	if blocked || !enough {
		if g.left == nil {
			g.left = make(chan struct{})
		}
		return 0, g.left, nil
	}
	if g.inside == nil {
		g.inside, g.parents = map[uint64]admitted{}, map[uint64]uint64{}
	}
	g.last++
	g.parents[g.last] = e.Within
	named := g.lender(lender).lend(slots)
	g.inside[g.last] = admitted{Entry: e, lender: lender, slots: slots, named: named, lendable: slices.Clone(named)}
	return g.last, nil, nil
}

// share returns the slots that an entry would get now, and whether the lender has enough permits left.
func (g *gate) share(lender uint64, e Entry) (slots []uint64, enough bool, err error) {
	if e.Weight == 0 {
		return nil, true, nil
	}
	if e.Pool || g.inPool() {
		return g.poolSlots(lender, e)
	}
	free, err := g.budget(lender, e)
	if err != nil {
		return nil, false, err
	}
	for _, o := range g.inside {
		if o.lender == lender && o.Permits > 0 {
			if o.Permits != e.Permits {
				return nil, false, g.permitsMismatch(e, o.Permits)
			}
			free -= min(free, o.Weight)
		}
	}
	if e.Weight > free {
		return nil, false, nil
	}
	return g.freeSlots(lender, e), true, nil
}

// encloses reports whether e runs under the entry with that ID.
func (g *gate) encloses(id uint64, e Entry) bool {
	parent := e.Within
	for parent > id && g.parents[parent] < parent { // an entry is younger than those that enclose it
		parent = g.parents[parent]
	}
	return parent == id
}

// lenderOf returns the nearest enclosing entry that has permits, or 0.
func (g *gate) lenderOf(e Entry) uint64 {
	parent := g.inside[e.Within]
	if parent.Weight > 0 {
		return e.Within
	}
	return parent.lender
}

// lender returns the entry with that ID, or the outer hold if there is none.
func (g *gate) lender(id uint64) admitted {
	if from, ok := g.inside[id]; ok {
		return from
	}
	return g.outer
}

// freeSlots returns the lowest slots of the lender that no other entry has, as many as e's weight. An
// exclusive hold has all slots.
func (g *gate) freeSlots(lender uint64, e Entry) (slots []uint64) {
	from := g.lender(lender)
	if e.Weight > client.MaxSlots || from.Shared && len(from.slots) == 0 {
		return nil
	}
	taken := g.lent(lender)
	for i := uint64(0); uint64(len(slots)) < e.Weight; i++ {
		slot := i
		if from.Shared {
			slot = from.slots[i] // the budget ensures that there are enough
		}
		if !taken[slot] {
			slots = append(slots, slot)
		}
	}
	return slots
}

// lent returns the slots that entries have from a lender.
func (g *gate) lent(lender uint64) map[uint64]bool {
	taken := map[uint64]bool{}
	for _, o := range g.inside {
		if o.lender == lender {
			for _, slot := range o.slots {
				taken[slot] = true
			}
		}
	}
	return taken
}

func (g *gate) slotsOf(id uint64) []uint64 {
	g.mu.Lock()
	defer g.mu.Unlock()
	return g.inside[id].slots
}

// budget returns how many permits the lender has for all commands under it.
func (g *gate) budget(lender uint64, e Entry) (uint64, error) {
	from := g.lender(lender)
	switch {
	case e.Weight > e.Permits:
		return 0, exit.Usagef("lock %q: --weight %d exceeds --permits %d", g.lock, e.Weight, e.Permits)
	case !from.Shared:
		return e.Permits, nil
	case from.Permits == 0:
		return 0, exit.Usagef(
			"the enclosing 'dlm lock' holds %q with --shared, so a nested command cannot use --permits",
			g.lock)
	case from.Permits != e.Permits:
		return 0, g.permitsMismatch(e, from.Permits)
	case e.Weight > from.Weight:
		return 0, g.tooHeavy(e, from.Weight)
	}
	return from.Weight, nil
}

func (g *gate) tooHeavy(e Entry, available uint64) error {
	return exit.Errorf(exit.NotAcquired,
		"this command needs %d permits of %q, but the enclosing 'dlm lock' has only %d\n"+
			"Nested commands share the permits of the enclosing one, so give that one --weight %d or more",
		e.Weight, g.lock, available, e.Weight)
}

func (g *gate) permitsMismatch(e Entry, theirs uint64) error {
	return exit.Usagef(
		"lock %q: this command has --permits %d, but an enclosing or concurrent 'dlm lock' has --permits %d",
		g.lock, e.Permits, theirs)
}

func (g *gate) leave(id uint64) {
	g.mu.Lock()
	defer g.mu.Unlock()
	delete(g.inside, id)
	if g.left != nil {
		close(g.left)
		g.left = nil
	}
}
