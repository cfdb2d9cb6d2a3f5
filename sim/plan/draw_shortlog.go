package plan

import (
	"strconv"
	"time"

	"dlm/netsim"
	"dlm/sim/internal/fault"
	"dlm/sim/spec"
)

// drawShortLog gives a plan of any kind short segments and early snapshots.
func drawShortLog(r spec.Chooser, p *Plan) {
	c := &p.Config
	if !c.Grows && r.Chance(100_000) {
		drawLongService(r, p)
		return
	}
	if c.SegmentBytes <= 64<<10 && !c.Quiet {
		longer := netsim.Pick[int64](r, 64<<10, 64<<10, 128<<10)
		c.ReserveBytes += uint64(longer - c.SegmentBytes)
		c.SegmentBytes = longer
		c.SnapshotBytes = max(c.SnapshotBytes, netsim.Pick[uint64](r, 0, 16<<10, 64<<10))
	}
	c.ShortBytes = min(c.SegmentBytes/4, 32<<10)
}

// drawLongService replaces a plan with one that logs many small entries beside a small lock table.
// Now and then a server restarts.
func drawLongService(r spec.Chooser, p *Plan) {
	*p = healthyPlan(p.Config)
	c := &p.Config
	c.Faulty, c.BoundedLog = 20*time.Second, true
	c.SegmentBytes, c.ShortBytes, c.ReserveBytes, c.SnapshotBytes = 1<<20, 64<<10, 2<<20, 64<<20
	for i := range 2 {
		a := spec.Actor{Client: i}
		r.Times(60, 100, func(r spec.Chooser) {
			a.Ops = append(a.Ops, spec.Op{
				Kind: spec.OpLock, Lock: "lock-" + strconv.Itoa(i), Wait: -1, Think: r.Between(0, 400*time.Millisecond),
			})
		})
		p.Actors = append(p.Actors, a)
	}
	r.Times(1, 2, func(r spec.Chooser) {
		p.Faults = append(p.Faults, spec.Fault{
			At: r.Between(0, c.Faulty), Kind: fault.ServerCrash, Member: r.IntN(c.Members()), Client: -1,
			Power: r.Chance(500_000),
		})
	})
}
