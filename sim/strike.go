package sim

import (
	"time"

	"dlm/netsim"
	"dlm/sim/plan"
)

// strike does what a fault says.
func (w *World) strike(f *plan.Fault) {
	if w.healed {
		return
	}
	s := w.struck(f)
	if len(w.servers) > 1 {
		w.mark("member", uint64(s.id), 0, 0)
	}
	w.mark("fault: "+string(f.Kind), uint64(f.Client+1), uint64(f.For), b2u(f.Power))
	w.count("fault " + string(f.Kind))
	w.scribe.fault(s, f)
	w.placement.struck(w.sim.Now(), f)
	w.progress.struck(f)
	var c *client
	if f.Client >= 0 && f.Client < len(w.clients) {
		c = w.clients[f.Client]
	}
	if f.Kind == plan.FaultServerStall && f.Mid {
		s.stallMid = f
		return
	}
	switch f.Kind {
	case plan.FaultServerCrash:
		s.crashWhen(f)
	case plan.FaultCrashLoop:
		s.loop, s.loopFault = f.Times, f
		s.crash(f)
	case plan.FaultDiskCrash:
		s.diskCrash = f
	case plan.FaultServerStall:
		if s.up { // the next process knows nothing of it
			s.stall(f.For)
			w.scribe.freeze(s.lane, f.For, "stands still")
		}
	case plan.FaultServerStop:
		s.stopInOrder(f)
	case plan.FaultRate:
		w.setRate(s, f)
	case plan.FaultSlew:
		w.setSlew(s, f)
	case plan.FaultPeersCut, plan.FaultPeersClog:
		w.part(s, f)
	case plan.FaultPeersLarge, plan.FaultPeersLane:
		w.impair(s, f)
	case plan.FaultHung:
		s.hang(f.For)
	case plan.FaultJoin, plan.FaultWipe, plan.FaultRemove:
		w.change(s, f)
	case plan.FaultPutBack:
		w.putBack(s, f)
	case plan.FaultFlip:
		w.flip(s, f)
	case plan.FaultBackup:
		s.backups.strike()
	default:
		s.disks.strike(f)
	}
	if c == nil {
		return
	}
	switch f.Kind {
	case plan.FaultClientCrash:
		c.crash(f.For, time.Duration(b2u(f.For > time.Second))*f.For)
	case plan.FaultClientStall:
		if f.Mid {
			c.freezeFor = f.For
		} else {
			c.stall(f.For)
			w.scribe.freeze(c.lane, f.For, "stands still")
		}
	case plan.FaultClientStop:
		c.stop(f.For)
	case plan.FaultCut, plan.FaultIsolate:
		w.cut(s, f)
	case plan.FaultClog:
		w.clog(s, f)
	case plan.FaultReset:
		w.net.ResetClient(f.Client)
	}
}

// struck is the server that a fault is about.
func (w *World) struck(f *plan.Fault) *server {
	if f.Member != plan.TheLeader {
		return w.servers[f.Member]
	}
	if s := w.leader(); s != nil {
		return s
	}
	return w.servers[0]
}

func (w *World) setRate(s *server, f *plan.Fault) {
	ppm := f.PPM % w.plan.Config.RateBound()
	w.setClocks(s, f, func(c *clocks) { c.setRate(w.sim.Now(), ppm) })
}

func (w *World) setSlew(s *server, f *plan.Fault) {
	w.setClocks(s, f, func(c *clocks) { c.setSlew(w.sim.Now(), f.Slew()) })
}

// setClocks changes the clocks of a machine, and sets the timers that run on them anew.
func (w *World) setClocks(s *server, f *plan.Fault, change func(*clocks)) {
	if f.Client < 0 {
		s.setClocks(change)
		return
	}
	if c := w.clients[f.Client%len(w.clients)]; c.up {
		c.setClocks(change)
	}
}

func (w *World) cut(s *server, f *plan.Fault) {
	first, last := f.Client, f.Client
	if f.Kind == plan.FaultIsolate {
		first, last = 0, len(w.clients)-1
	}
	ways := f.Ways()
	if f.Kind == plan.FaultIsolate {
		ways = []netsim.Way{netsim.ToServer, netsim.ToClient}
	}
	set := func(cut bool) {
		for c := first; c <= last; c++ {
			for _, way := range ways {
				w.cutLink(c, s, way, cut)
			}
		}
	}
	set(true)
	w.sim.After(f.For, func() { set(false) })
}

// clog stops a link; what piles up arrives at once in the end, or half of it does and the connection breaks.
func (w *World) clog(s *server, f *plan.Fault) {
	for _, way := range f.Ways() {
		w.net.Clog(f.Client, s.id, way, true)
	}
	w.sim.After(f.For, func() {
		if f.Break && !w.healed {
			w.net.Break(f.Client, s.id)
			return
		}
		for _, way := range f.Ways() {
			w.net.Clog(f.Client, s.id, way, false)
		}
	})
}

// cutLink cuts or mends one way of a client's link.
func (w *World) cutLink(client int, s *server, way netsim.Way, cut bool) {
	w.scribe.link(client, s, way, cut)
	w.net.Cut(client, s.id, way, cut)
}

// heal ends all faults and requires that everything comes to rest: every call ends (L1), every lock comes free (G8), and
// what was acknowledged is there after one more power cut (G5).
func (w *World) heal() {
	if w.failure != nil {
		return
	}
	w.mark("heal", 0, 0, 0)
	w.scribe.heal()
	w.healed, w.faultsEnded = true, w.sim.Now()
	cfg := w.plan.Config.Net
	w.net.SetFaults(netsim.Faults{DelayMin: cfg.DelayMin, DelayMax: cfg.DelayMax, InOrder: true})
	cfg = w.plan.Config.Peers
	w.net.SetPeerFaults(netsim.Faults{DelayMin: cfg.DelayMin, DelayMax: cfg.DelayMax, InOrder: true})
	w.mendPeers()
	for i, c := range w.clients {
		for _, s := range w.servers {
			for _, way := range []netsim.Way{netsim.ToServer, netsim.ToClient} {
				w.cutLink(i, s, way, false)
				w.net.Clog(i, s.id, way, false)
			}
		}
		c.freezeFor = 0
		c.unstall()
	}
	for _, s := range w.servers {
		s.disks.heal()
		if s.up {
			s.disk.StopAfter(-1)
		}
		s.diskCrash, s.crashAt, s.loop = nil, nil, 0
		s.stallMid = nil
		s.unstall()
		if s.atRest != nil { // nobody waits any more
			s.atRest()
		}
	}
	if w.plan.Config.Grows {
		w.joinAll()
		// Clients are promised their time by a group that is whole.
		w.runUntil(w.sim.Now()+time.Minute, func() bool { return w.allUp() && w.incomplete() == "" })
	}
	if len(w.servers) > 1 {
		w.elections.look()
	}
	w.staySlow()
	w.stayApart()
	w.settle()
}
