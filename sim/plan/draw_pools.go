package plan

import (
	"strconv"
	"time"

	"dlm/netsim"
	"dlm/sim/spec"
)

// usePools adds operators who change pools, and actors that use them: as new clients do, as released ones
// that name a size, exclusively, and without slots.
func usePools(r spec.Chooser, p *Plan) {
	pools, permits := 1+r.IntN(2), 1+uint64(r.IntN(4))
	name := func(r spec.Chooser) string { return "rigs-" + strconv.Itoa(r.IntN(pools)) }
	use := func(r spec.Chooser) spec.Op {
		op := drawPoolHold(r, name(r), permits)
		if other := name(r); other != op.Lock && r.Chance(400_000) {
			op.Also, op.Change = []string{other}, false
		}
		return op
	}
	change := func(r spec.Chooser) spec.Op {
		return spec.Op{Kind: spec.OpPool, Lock: name(r), Think: r.Between(0, time.Second), Which: r.Uint64() >> 1}
	}
	addActors(r, p, 4, use)
	addActors(r, p, 3, use)
	addActors(r, p, 3, change)
	for i := range p.Actors {
		for j := range p.Actors[i].Ops {
			if op := &p.Actors[i].Ops[j]; op.Kind == spec.OpSetRights && r.Chance(700_000) {
				op.Rights += "\n* acquire rigs-*\n" + spec.CallerName(r.IntN(spec.Callers)) + " pools " + name(r) + "\n"
			}
		}
	}
	if r.Chance(500_000) {
		p.Actors = append(p.Actors, maintainPool(r, name(r)))
	}
}

// maintainPool disables all slots of a pool, and enables them again one by one.
func maintainPool(r spec.Chooser, pool string) (operator spec.Actor) {
	const setSize, disable, enable = 0, 4, 6 // the last digit of Op.Which; the others are the number
	add := func(kind, number uint64) {
		think := r.Between(0, 500*time.Millisecond)
		operator.Ops = append(operator.Ops, spec.Op{Kind: spec.OpPool, Lock: pool, Think: think, Which: 10*number + kind})
	}
	r.Times(1, 3, func(spec.Chooser) {
		const size = 2
		add(setSize, size)
		for _, kind := range []uint64{disable, enable} {
			for slot := range uint64(size) {
				add(kind, slot)
			}
		}
	})
	return operator
}

// drawPoolHold always limits the wait, because the pool may stay paused.
func drawPoolHold(r spec.Chooser, lock string, permits uint64) spec.Op {
	op := spec.Op{
		Kind: spec.OpLock, Lock: lock, File: lock, Bytes: 20, Which: r.Uint64() >> 1,
		Think: r.Between(0, 600*time.Millisecond), Async: r.Chance(400_000),
		Shared: true, Pool: true, Weight: netsim.Pick[uint64](r, 0, 0, 1, 2, 2, 3),
		Wait: netsim.Pick(r, 0, 5*time.Second, 5*time.Second, r.Between(10*time.Millisecond, 3*time.Second)),
		Hold: r.Between(10*time.Millisecond, time.Second), Steps: r.IntN(4),
		Change: r.Chance(200_000), HandOver: r.Chance(200_000),
	}
	switch {
	case r.Chance(350_000):
		op.Pool, op.Permits = false, netsim.Pick(r, permits, permits, permits+2)
		op.Weight = min(op.Weight, op.Permits)
	case r.Chance(100_000):
		op.Shared = false
	case r.Chance(60_000):
		op.Pool, op.Weight = false, 0
	case r.Chance(80_000):
		op.Kind, op.Now, op.Recent = spec.OpRevoke, r.Chance(300_000), r.Chance(500_000)
	case r.Chance(150_000):
		op.Kind, op.Which = spec.OpRead, 0
	}
	switch some := r.Between(50*time.Millisecond, time.Second); r.IntN(12) {
	case 0:
		op.HoldLimit, op.LockDelay = some, some/2
	case 1:
		op.AtLeast = some
	case 2:
		op.AbandonAfter = some
	}
	return op
}
