package plan

import "dlm/sim/spec"

// drawSafeguards makes some actors behave like the dlm command: they pin their sessions, and refuse
// to take a named pool as a whole.
func drawSafeguards(r spec.Chooser, p *Plan) {
	if !r.Chance(250_000) {
		return
	}
	for i := range p.Actors {
		actor := &p.Actors[i]
		actor.Pinned = r.Chance(500_000)
		for j := range actor.Ops {
			op := &actor.Ops[j]
			op.RefuseNamedPool = actor.Pinned && op.Kind == spec.OpLock && r.Chance(700_000)
		}
	}
}
