package plan

import (
	"strings"
	"time"

	"dlm/netsim"
	"dlm/sim/spec"
)

// One of these is the text with which jobs disable their slots.
var drainReasons = []string{"hub", "update", "fan", "", "sim"}

// drawDrains adds operators to a lab whose drains overlap, and lets more jobs find their device broken.
func drawDrains(r spec.Chooser, p *Plan) {
	if !r.Chance(600_000) {
		return
	}
	for i := range p.Actors {
		for j := range p.Actors[i].Ops {
			if op := &p.Actors[i].Ops[j]; op.Shared && strings.HasPrefix(op.Lock, "lab-") && r.Chance(150_000) {
				op.Disable = true
			}
		}
	}
	r.Times(2, 5, func(r spec.Chooser) {
		var operator spec.Actor
		r.Times(1, 4, func(r spec.Chooser) { operator.Ops = append(operator.Ops, drawDrain(r)...) })
		p.Actors = append(p.Actors, operator)
	})
}

// drawDrain disables slots, and then enables them in one of the ways that operators have.
func drawDrain(r spec.Chooser) []spec.Op {
	begin := spec.PoolChange{Why: netsim.Pick(r, drainReasons...)}
	switch r.IntN(3) {
	case 0:
		begin.Names = []string{netsim.Pick(r, labDevices[:4]...).Name}
	case 1:
		begin.Slots = []uint64{uint64(r.IntN(4)), uint64(r.IntN(4))}
	default:
		begin.Selector = netsim.Pick(r, append([]string{"version>=13", "os=tizen"}, labSelectors...)...)
	}
	end := begin
	end.Enable = true
	switch r.IntN(6) {
	case 0:
		end.Why = ""
	case 1:
		end.Why, end.OnlyReason = "", true
	case 2, 3:
		end = spec.PoolChange{Enable: true, WholePool: true, ByWhy: true, Why: begin.Why}
	default:
		end.ByWhy = true
	}
	return []spec.Op{
		{Kind: spec.OpPool, Lock: "lab-0", Think: r.Between(0, 2*time.Second), Pools: &begin},
		{Kind: spec.OpPool, Lock: "lab-0", Think: r.Between(0, 2*time.Second), Pools: &end},
	}
}
