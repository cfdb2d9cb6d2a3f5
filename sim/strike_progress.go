package sim

import (
	"slices"
	"time"

	"dlm/netsim"
	"dlm/sim/plan"
)

// impairment is a fault of one direction between two servers that loses only some of its messages.
type impairment struct {
	from, to *server
	until    time.Duration
	fault    *plan.Fault
}

// impair begins a FaultPeersLarge or a FaultPeersLane.
func (w *World) impair(s *server, f *plan.Fault) {
	w.eachDirection(s, f, func(from, to *server) {
		w.impairments = append(w.impairments, impairment{from, to, w.sim.Now() + f.For, f})
	})
}

// impaired reports whether a fault that matches is in force between two servers.
func (w *World) impaired(from, to *server, matches func(*plan.Fault) bool) bool {
	return !w.healed && slices.ContainsFunc(w.impairments, func(i impairment) bool {
		return i.from == from && i.to == to && w.sim.Now() < i.until && matches(i.fault)
	})
}

// loses reports whether an impairment takes a message.
func (w *World) loses(from, to *server, lane netsim.Lane, bytes int) bool {
	return w.impaired(from, to, func(f *plan.Fault) bool {
		if f.Kind == plan.FaultPeersLarge {
			return bytes > f.Bytes
		}
		return f.Control == (lane == netsim.Control)
	})
}

// hang keeps the tasks that a server's disk begins from ending, for a time or until the faults end.
func (s *server) hang(length time.Duration) {
	s.stuck, s.stuckAt = max(s.stuck, min(s.w.sim.Now()+length, s.w.plan.Config.Faulty)), 0
}
