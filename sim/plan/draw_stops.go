package plan

import (
	"time"

	"dlm/sim/internal/fault"
	"dlm/sim/spec"
)

// drawStops shuts servers down gracefully, without waiting for the cluster to recover in between.
func drawStops(r spec.Chooser, p *Plan) {
	at := r.Between(time.Second, 3*time.Second)
	r.Times(4, 16, func(r spec.Chooser) {
		p.Faults = append(p.Faults, spec.Fault{
			At: at, Kind: fault.ServerStop, Member: drawMember(r, p.Config.Servers),
			For: r.Tail(20*time.Millisecond, 10*time.Second), Down: r.Tail(time.Millisecond, time.Second),
		})
		at += r.Tail(10*time.Millisecond, 4*time.Second)
	})
}
