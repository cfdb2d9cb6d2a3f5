package plan

import (
	"slices"
	"strconv"
	"time"

	"dlm/netsim"
	"dlm/sim/spec"
)

// acquireMultiple adds actors that acquire several locks at once, in any order, or only one of them.
// No other actors use these locks.
func acquireMultiple(r spec.Chooser, p *Plan) {
	locks, permits := 2+r.IntN(4), netsim.Pick(r, 0, 0, uint64(3))
	draw := func(r spec.Chooser) spec.Op {
		first := r.IntN(locks)
		op := spec.Op{
			Kind: spec.OpLock, Lock: "both-" + strconv.Itoa(first), File: "both",
			Think: r.Tail(0, 300*time.Millisecond), Async: r.Chance(300_000), Which: r.Uint64() >> 1,
			Wait: netsim.Pick(r, -1, -1, -1, 0, r.Between(10*time.Millisecond, 3*time.Second)),
			Hold: r.Tail(10*time.Millisecond, time.Second), Shared: r.Chance(250_000),
			Forget: r.Chance(50_000),
		}
		if op.Shared {
			op.Permits = permits
		}
		for i := 1; i < locks; i++ {
			if r.Chance(500_000) {
				op.Also = append(op.Also, "both-"+strconv.Itoa((first+i)%locks))
			}
		}
		if op.Which%2 == 0 { // any order
			slices.Reverse(op.Also)
		}
		switch {
		case r.Chance(80_000):
			op.Kind, op.Now, op.Recent = spec.OpRevoke, r.Chance(300_000), r.Chance(500_000)
		case r.Chance(80_000):
			op.Kind, op.Which = spec.OpRead, 0
		case r.Chance(150_000):
			op.HoldLimit = r.Between(50*time.Millisecond, 2*time.Second)
		}
		if op.Kind == spec.OpLock && r.Chance(150_000) {
			op.AbandonAfter = r.Tail(0, time.Second)
		}
		return op
	}
	addActors(r, p, 4, draw)
	addActors(r, p, 3, draw)
}

// changeModes adds actors that upgrade and downgrade their holds.
func changeModes(r spec.Chooser, p *Plan) {
	permits := netsim.Pick(r, 0, 0, 0, uint64(3))
	draw := func(r spec.Chooser) spec.Op {
		op := spec.Op{
			Kind: spec.OpLock, Lock: "mode-" + strconv.Itoa(r.IntN(2)), File: "mode",
			Think: r.Tail(0, 300*time.Millisecond), Async: r.Chance(200_000), Which: r.Uint64() >> 1,
			Wait: netsim.Pick(r, -1, -1, -1, 0, r.Between(10*time.Millisecond, 2*time.Second)), Bytes: 20,
			Hold: r.Tail(10*time.Millisecond, time.Second), Shared: r.Chance(700_000), Steps: 1 + r.IntN(5),
			Change: r.Chance(800_000), Revalue: r.Chance(200_000),
		}
		if r.Chance(400_000) {
			op.Deadline = r.Between(100*time.Millisecond, 3*time.Second)
		}
		if op.Shared || op.Change {
			op.Permits = permits
		}
		switch {
		case r.Chance(80_000):
			op.Kind, op.Now, op.Recent = spec.OpRevoke, r.Chance(300_000), r.Chance(500_000)
		case r.Chance(60_000):
			op.Kind, op.Which = spec.OpRead, 0
		case r.Chance(150_000):
			op.HoldLimit = r.Between(50*time.Millisecond, 2*time.Second)
		}
		return op
	}
	addActors(r, p, 4, draw)
	addActors(r, p, 3, draw)
}

// reenterLocks adds actors that acquire a lock that their session already holds and uses, and that
// release it at different times.
func reenterLocks(r spec.Chooser, p *Plan) {
	before := len(p.Actors)
	draw := func(r spec.Chooser) spec.Op {
		op := spec.Op{
			Kind: spec.OpLock, Lock: "again-" + strconv.Itoa(r.IntN(2)), File: "again",
			Think: r.Tail(0, 200*time.Millisecond), Async: r.Chance(700_000), Which: r.Uint64() >> 1,
			Wait: netsim.Pick(r, -1, -1, -1, 0, r.Between(10*time.Millisecond, 2*time.Second)), Bytes: 20,
			Hold: r.Tail(10*time.Millisecond, time.Second), Steps: r.IntN(3), Shared: r.Chance(200_000),
			Reenter: r.Chance(800_000), HandOver: r.Chance(150_000), Change: r.Chance(150_000),
		}
		switch {
		case r.Chance(120_000):
			op.Kind, op.Now, op.Recent = spec.OpRevoke, r.Chance(200_000), r.Chance(500_000)
		case r.Chance(100_000):
			op.HoldLimit = r.Between(50*time.Millisecond, 2*time.Second)
		}
		if op.Kind == spec.OpLock && r.Chance(150_000) {
			op.AbandonAfter = r.Tail(0, 500*time.Millisecond)
		}
		return op
	}
	addActors(r, p, 3, draw)
	addActors(r, p, 2, draw)
	for i := range p.Actors[before:] {
		p.Actors[before+i].ByHand = r.Chance(600_000)
	}
}
