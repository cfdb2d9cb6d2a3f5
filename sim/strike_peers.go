package sim

import (
	"dlm/netsim"
	"dlm/sim/plan"
)

// part cuts or clogs the links between a server and others for a time.
func (w *World) part(s *server, f *plan.Fault) {
	w.linkPeers(s, f, true)
	w.sim.After(f.For, func() { w.linkPeers(s, f, false) })
}

// linkPeers sets what a fault does to the links of a server. Each of two servers may dial the other, so there are two links: what one
// sends goes to the server's end of its own, and back to the client's end of the other's.
func (w *World) linkPeers(s *server, f *plan.Fault, on bool) {
	set := w.net.Cut
	if f.Kind == plan.FaultPeersClog {
		set = w.net.Clog
	}
	w.eachDirection(s, f, func(from, to *server) {
		set(netsim.Dialler(from.id), to.id, netsim.ToServer, on)
		set(netsim.Dialler(to.id), from.id, netsim.ToClient, on)
	})
}

// eachDirection calls do for each sender and receiver that a fault of a server's links is about.
func (w *World) eachDirection(s *server, f *plan.Fault, do func(from, to *server)) {
	for _, o := range w.servers {
		if o == s || f.Others != 0 && f.Others>>o.id&1 == 0 {
			continue
		}
		for _, way := range f.Ways() {
			if way == netsim.ToClient {
				do(o, s)
			} else {
				do(s, o)
			}
		}
	}
}

// mendPeers mends all links between servers.
func (w *World) mendPeers() {
	for _, s := range w.servers {
		for _, kind := range []plan.FaultKind{plan.FaultPeersCut, plan.FaultPeersClog} {
			w.linkPeers(s, &plan.Fault{Kind: kind, Toward: plan.TowardBoth}, false)
		}
	}
}
