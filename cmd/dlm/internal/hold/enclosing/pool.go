package enclosing

import (
	"context"
	"slices"
	"time"

	"dlm/cmd/dlm/internal/cli/exit"
	"dlm/cmd/dlm/internal/cli/giveup"
)

// In a pool, nested commands divide only slots that the server has granted, because any other may be out
// of service. As on the server, --permits then only bounds the numbers of a command's slots. See gate.go
// for entries and lenders.

// poolLookupTime bounds how long a nested command with --permits waits to learn whether the lock is a
// pool, because that command has to work during an outage. It is longer than a failover.
const poolLookupTime = 3 * time.Second

// findPool asks the server whether the lock is a pool, if the answer affects the entry. Once a job has
// divided slots under its exclusive hold as in a plain semaphore, it continues so, even if a pool is
// defined later.
func (s *Socket) findPool(ctx context.Context, e Entry) error {
	if !s.gate.dependsOnPool(e) || s.numbersSlots.Load() {
		return nil
	}
	asking, cancel := context.WithTimeout(ctx, giveup.OnServer(poolLookupTime))
	defer cancel()
	if e.Pool {
		asking = ctx
	}
	_, err := s.l.Session().Client().GetPool(asking, s.l.Name())
	switch {
	case err == nil:
		s.gate.foundPool.Store(true)
	case e.Pool || ctx.Err() != nil:
		return err
	default: // also if the server is silent, or the holder has lost its permissions
		s.numbersSlots.Store(!s.gate.outer.Shared)
	}
	return nil
}

// inPool reports whether the lock is known to be a pool. It stays one while it is held.
func (g *gate) inPool() bool { return g.outer.Pool || len(g.outer.named) > 0 || g.foundPool.Load() }

// dependsOnPool reports whether the gate would treat an entry differently if it learned of a pool.
func (g *gate) dependsOnPool(e Entry) bool {
	switch {
	case e.Weight == 0 || g.inPool():
		return false
	case !g.outer.Shared:
		return !e.Pool
	}
	return g.outer.Permits > 0 && e.Permits != g.outer.Permits
}

// poolSlots returns the lowest free slots of the lender that suit an entry, and whether there are enough.
func (g *gate) poolSlots(lender uint64, e Entry) (slots []uint64, enough bool, err error) {
	if len(g.outer.slots) == 0 {
		return nil, false, exit.Usagef("the enclosing 'dlm lock' holds no slots of the pool %q\n"+
			"Nested commands share the slots of the enclosing one, so give that one --pool and a --weight", g.lock)
	}
	slots = slices.Clone(g.lender(lender).slots)
	if uint64(len(slots)) < e.Weight {
		return nil, false, g.tooHeavy(e, uint64(len(slots)))
	}
	slots = slices.DeleteFunc(slots, func(slot uint64) bool { return !e.Pool && slot >= e.Permits })
	if uint64(len(slots)) < e.Weight {
		return nil, false, exit.Usagef("the enclosing 'dlm lock' has too few slots of the pool %q below --permits %d\n"+
			"Use --pool instead of --permits", g.lock, e.Permits)
	}
	if e.Selector != "" {
		if slots, err = g.selectSlots(g.lender(lender), e); err != nil {
			return nil, false, err
		}
	}
	lent := g.lent(lender)
	slots = slices.DeleteFunc(slots, func(slot uint64) bool { return lent[slot] })
	if uint64(len(slots)) < e.Weight {
		return nil, false, nil
	}
	return slots[:e.Weight], true, nil
}
