package minimise

import (
	"slices"

	"dlm/netsim"
	"dlm/sim/plan"
)

// reduceHits replaces the network's fault rates with the list of messages that they hit, and shrinks
// that list.
func (m *minimiser) reduceHits() {
	hits := m.plan.Config.Net.Only
	if hits == nil {
		if noRates(m.plan.Config.Net) && noRates(m.plan.Config.Peers) || m.left <= 0 {
			return
		}
		// The run ends at the failure, so this lists only the hits before it.
		hits = m.listHits(clone(m.plan))
		m.countRun()
		if !m.try(func(p *plan.Plan) { setHits(p, hits) }) {
			return
		}
	}
	hits = m.withoutGroups(hits)
	m.reduce(len(hits), func(p *plan.Plan, keep []int) { setHits(p, pick(hits, keep)) })
}

// withoutGroups tries to remove whole groups of hits: by kind, by client, and by kind, client and
// direction together.
func (m *minimiser) withoutGroups(hits []netsim.Hit) []netsim.Hit {
	type group struct {
		kind   netsim.HitKind
		client int
		way    netsim.Way
	}
	for _, of := range []func(netsim.Hit) group{
		func(h netsim.Hit) group { return group{kind: h.Kind} },
		func(h netsim.Hit) group { return group{client: h.Client} },
		func(h netsim.Hit) group { return group{h.Kind, h.Client, h.Way} },
	} {
		tried := map[group]bool{}
		for _, h := range slices.Clone(hits) {
			g := of(h)
			if tried[g] {
				continue
			}
			tried[g] = true
			rest := slices.DeleteFunc(slices.Clone(hits), func(o netsim.Hit) bool { return of(o) == g })
			if m.try(func(p *plan.Plan) { setHits(p, rest) }) {
				hits = rest
			}
		}
	}
	return hits
}

// setHits restricts the network's faults to the given hits.
func setHits(p *plan.Plan, hits []netsim.Hit) {
	n := &p.Config.Net
	n.Only = hits
	if len(hits) == 0 {
		n.Only = nil
		clearRates(n)
		clearRates(&p.Config.Peers)
	}
}

// rates returns the network's fault rates, one for each kind of hit.
func rates(n *netsim.Faults) []*int {
	return []*int{&n.DropPPM, &n.DupPPM, &n.LatePPM, &n.SlowPPM, &n.ResetPPM, &n.DialFailPPM}
}

// clearRates sets all rates to zero.
func clearRates(n *netsim.Faults) {
	for _, r := range rates(n) {
		*r = 0
	}
}

func noRates(n netsim.Faults) bool {
	return !slices.ContainsFunc(rates(&n), func(r *int) bool { return *r != 0 })
}
