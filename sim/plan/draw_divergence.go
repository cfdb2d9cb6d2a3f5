package plan

import (
	"time"

	"dlm/sim/internal/fault"
	"dlm/sim/spec"
)

// drawDivergence makes members diverge by corrupting the memory of one, sometimes just after another
// has lost its disk.
func drawDivergence(r spec.Chooser, p *Plan) {
	if !r.Chance(300_000) {
		return
	}
	r.Times(1, 4, func(r spec.Chooser) {
		at, member := r.Between(p.Config.Faulty/8, p.Config.Faulty), r.IntN(p.Config.Servers)
		if r.Chance(300_000) {
			member = spec.TheLeader
		}
		if p.Config.Grows && r.Chance(400_000) {
			p.Faults = append(p.Faults, spec.Fault{
				At: at - r.Between(0, min(at, 2*time.Second)), Kind: fault.Wipe,
				Member: r.IntN(p.Config.Servers), Down: r.Tail(10*time.Millisecond, time.Second),
			})
		}
		p.Faults = append(p.Faults, spec.Fault{At: at, Kind: fault.Flip, Member: member, Which: r.Uint64() >> 1})
	})
}
