package sim

import (
	"time"

	"dlm/netsim"
	"dlm/sim/plan"
)

// layPaths puts the machines where a geography says.
func (w *World) layPaths(g plan.Geography) {
	w.geography = g
	for _, s := range w.servers {
		for _, o := range w.servers {
			w.net.SetPath(netsim.Dialler(o.id), s.id, g.Between(o.id, s.id))
		}
		for client := range len(w.clients) + len(w.naives) {
			w.net.SetPath(client, s.id, g.ToClients(s.id))
		}
	}
}

// stayApart runs a healed cluster at its distances: undisturbed at first, then with two leaders
// that fail. Afterwards the machines move into one data center, because the bounds of the remaining
// checks are not in round trips.
func (w *World) stayApart() {
	if w.geography == (plan.Geography{}) || len(w.servers) == 1 {
		return
	}
	const patience = 15 * time.Second // old damage may keep a member from ever catching up
	undisturbed := time.Second
	if w.geography.Bandwidth == plan.ThinLink {
		undisturbed = 6 * time.Second // covers the plan's large appends
	}
	w.runUntil(w.sim.Now()+undisturbed, nil)
	rng := netsim.NewRNG(w.plan.Seed, plan.StreamCalm, 2)
	settled := func() bool {
		leader := w.leader()
		return leader != nil && w.elections.watching() && w.calm() && w.allFollow(leader) && w.linksIdle()
	}
	for range 2 {
		if !w.runUntil(w.sim.Now()+patience, settled) {
			break
		}
		how := netsim.Pick(rng, exitCrash, exitCrash, exitPower, exitStall, exitStop)
		w.count("a distant leader fails")
		w.exits(w.leader(), how, w.succession(how))
		w.runUntil(w.sim.Now()+w.succession(how)+time.Millisecond, nil)
	}
	inFlight := 2 * (w.geography.Longest() + w.geography.ClientRoundTrip)
	w.layPaths(plan.Geography{})
	w.runUntil(w.sim.Now()+time.Minute, w.linksIdle)
	w.runUntil(max(w.sim.Now()+inFlight, w.healedFrom), nil)
}

// linksIdle reports whether no link between servers has a backlog to speak of.
func (w *World) linksIdle() bool {
	for _, s := range w.servers {
		for _, o := range w.servers {
			if w.net.Backlog(netsim.Dialler(s.id), o.id, netsim.ToServer) > 10*time.Millisecond {
				return false
			}
		}
	}
	return true
}
