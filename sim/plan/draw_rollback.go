package plan

import (
	"slices"
	"time"

	"dlm/sim/internal/fault"
	"dlm/sim/spec"
)

// drawRollbacks rolls a member's disk back to an older copy. Entries that it has acknowledged since
// may then exist on only one other member, which crashes. If the remaining members trusted the
// rolled-back one, they would elect a leader that lacks those entries.
func drawRollbacks(r spec.Chooser, p *Plan) {
	if !r.Chance(400_000) || slices.ContainsFunc(p.Faults, func(f spec.Fault) bool { return f.Kind == fault.Flip }) {
		return
	}
	c := &p.Config
	at := r.Between(c.Faulty/5, c.Faulty/2)
	r.Times(1, 3, func(r spec.Chooser) {
		member := r.IntN(c.Servers)
		other := (member + 1 + r.IntN(c.Servers-1)) % c.Servers
		// A restart raises the incarnation number that the peers record for the member.
		p.Faults = append(p.Faults, spec.Fault{At: at, Kind: fault.ServerCrash, Member: member, Power: r.Chance(500_000)})
		at += r.Between(4*time.Second, 7*time.Second)
		if r.Chance(700_000) {
			away := r.Between(100*time.Millisecond, 2*time.Second)
			p.Faults = append(p.Faults, spec.Fault{
				At: at - away, Kind: fault.PeersCut, Member: other, For: away, Toward: spec.TowardBoth,
			})
		}
		p.Faults = append(p.Faults, spec.Fault{
			At: at, Kind: fault.PutBack, Member: member, Which: r.Uint64() >> 1,
			Down: r.Tail(time.Millisecond, 300*time.Millisecond),
		})
		for third := range c.Servers {
			if third != member && third != other && r.Chance(700_000) {
				p.Faults = append(p.Faults, spec.Fault{
					At: at + time.Millisecond, Kind: fault.ServerCrash, Member: third,
					Down: r.Between(500*time.Millisecond, 3*time.Second),
				})
			}
		}
		at += r.Between(time.Second, 4*time.Second)
	})
}
