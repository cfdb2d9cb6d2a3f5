package plan

import (
	"strconv"
	"time"

	"dlm/netsim"
	"dlm/sim/spec"
)

// useSemaphores adds actors that use locks as counting semaphores. Some ask for a different number of
// permits, and some for an exclusive hold. They use separate locks, so other actors are unaffected.
func useSemaphores(r spec.Chooser, p *Plan) {
	permits, locks := 1+uint64(r.IntN(5)), 1+r.IntN(2)
	draw := func(r spec.Chooser) spec.Op {
		op := spec.Op{
			Kind: spec.OpLock, Lock: "pool-" + strconv.Itoa(r.IntN(locks)), File: "pool",
			Think: r.Tail(0, 300*time.Millisecond), Async: r.Chance(300_000), Shared: true, Permits: permits,
			Weight: uint64(r.IntN(int(permits) + 1)), Which: r.Uint64() >> 1,
			Wait: netsim.Pick(r, -1, -1, -1, 0, r.Between(10*time.Millisecond, 3*time.Second)),
			Hold: r.Tail(10*time.Millisecond, 2*time.Second),
		}
		switch {
		case r.Chance(100_000):
			op.Shared, op.Permits, op.Weight = false, 0, 0
		case r.Chance(50_000):
			op.Permits, op.Weight = netsim.Pick(r, 0, permits+1), 0
		case r.Chance(80_000):
			op.Kind, op.Now, op.Recent = spec.OpRevoke, r.Chance(300_000), r.Chance(500_000)
		case r.Chance(80_000):
			op.Kind, op.Which = spec.OpRead, 0
		}
		if op.Kind == spec.OpLock && r.Chance(200_000) {
			op.HoldLimit = r.Between(50*time.Millisecond, 2*time.Second)
		}
		if op.Kind == spec.OpLock && r.Chance(100_000) {
			op.AbandonAfter = r.Tail(0, time.Second)
		}
		return op
	}
	addActors(r, p, 4, draw)
	addActors(r, p, 3, draw)
}

// electLeaders adds actors that campaign for a lock, publish values in it and hand it over. Further
// actors watch that lock and the others.
func electLeaders(r spec.Chooser, p *Plan) {
	addActors(r, p, 4, func(r spec.Chooser) spec.Op {
		op := spec.Op{
			Kind: spec.OpLock, Lock: "leader", File: "leader", Think: r.Tail(0, 200*time.Millisecond),
			Which: r.Uint64() >> 1, Wait: -1, Bytes: 20, Hold: r.Tail(10*time.Millisecond, time.Second),
			Steps: r.IntN(4), Revalue: true, HandOver: r.Chance(600_000), Value: 1 + r.IntN(20),
		}
		if r.Chance(80_000) {
			op.Kind, op.Now = spec.OpRevoke, r.Chance(300_000)
		}
		return op
	})
	addActors(r, p, 3, func(r spec.Chooser) spec.Op {
		return spec.Op{
			Kind: spec.OpWatch, Lock: netsim.Pick(r, "leader", "leader", "l", "lock-", ""),
			Think: r.Tail(0, time.Second), Async: true, Which: r.Uint64() >> 1,
			Hold: netsim.Pick(r, 0, 0, r.Tail(0, time.Second)),
		}
	})
}

// declareEndings gives holders minimum hold times, and has them declare an exit status on release.
func declareEndings(r spec.Chooser, p *Plan) {
	eachLock(r, p, 400_000, func(op *spec.Op) { op.AtLeast = r.Between(10*time.Millisecond, 3*time.Second) })
	eachLock(r, p, 400_000, func(op *spec.Op) { op.Declare = true })
	addActors(r, p, 1, func(r spec.Chooser) spec.Op {
		return spec.Op{Kind: spec.OpHistory, Lock: someLock(r, p), Think: r.Tail(0, 2*time.Second), Which: r.Uint64() >> 1}
	})
}

// releaseInBackground has holders release without waiting, and adds actors that lock again at once.
func releaseInBackground(r spec.Chooser, p *Plan) {
	eachLock(r, p, 500_000, func(op *spec.Op) { op.Background = true })
	locks := []string{"again", "again", someLock(r, p)}
	addActors(r, p, 3, func(r spec.Chooser) spec.Op {
		return spec.Op{
			Kind: spec.OpLock, Lock: netsim.Pick(r, locks...), Background: true, Which: r.Uint64() >> 1,
			Think: netsim.Pick(r, 0, 0, 0, r.Between(0, 2*time.Millisecond), r.Tail(0, time.Second)),
			Wait:  netsim.Pick(r, -1, 0, r.Between(time.Millisecond, time.Second)),
			Hold:  r.Tail(0, 200*time.Millisecond), Shared: r.Chance(150_000),
		}
	})
}

// useHistory has holders report exit statuses, and adds actors that read the history of ended holds.
func useHistory(r spec.Chooser, p *Plan) {
	p.Config.WallClocks = true
	eachLock(r, p, 500_000, func(op *spec.Op) { op.Report = true })
	addActors(r, p, 2, func(r spec.Chooser) spec.Op {
		return spec.Op{
			Kind: spec.OpHistory, Lock: someLock(r, p), Think: r.Tail(0, 2*time.Second), Which: r.Uint64() >> 1,
			Report: r.Chance(250_000),
		}
	})
	if !p.Config.Rights && r.Chance(400_000) { // otherwise a reader would rarely lack the permission
		changeRights(r, p)
	}
}
