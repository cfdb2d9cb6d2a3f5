package fault

import (
	"time"

	"dlm/netsim"
	"dlm/sim/internal/machine"
	"dlm/sim/spec"
)

var bothWays = []netsim.Way{netsim.ToServer, netsim.ToClient}

// temporarily calls set(true) now, and set(false) after d.
func (in *Injector) temporarily(d time.Duration, set func(on bool)) {
	set(true)
	in.After(d, func() { set(false) })
}

func (s *server) setCut(client int, cut bool, ways ...netsim.Way) {
	for _, way := range ways {
		s.in.Trace.Link(client, way, cut)
		s.in.Net.Cut(client, s.ID(), way, cut)
	}
}

func (s *server) setClog(client int, clogged bool, ways ...netsim.Way) {
	for _, way := range ways {
		s.in.Net.Clog(client, s.ID(), way, clogged)
	}
}

func cutClient(s *server, f *spec.Fault) {
	s.in.temporarily(f.For, func(on bool) { s.setCut(f.Client, on, f.Ways()...) })
}

func cutAllClients(s *server, f *spec.Fault) {
	s.in.temporarily(f.For, func(on bool) {
		for client := range s.in.Clients {
			s.setCut(client, on, bothWays...)
		}
	})
}

// clogClient ends by delivering the whole backlog at once. With Fault.Break, half of it arrives and
// the connection breaks.
func clogClient(s *server, f *spec.Fault) {
	s.setClog(f.Client, true, f.Ways()...)
	s.in.After(f.For, func() {
		if f.Break && !s.in.Healed() {
			s.in.Net.Break(f.Client, s.ID())
			return
		}
		s.setClog(f.Client, false, f.Ways()...)
	})
}

func (s *server) healClientLink(client int) {
	for _, way := range bothWays {
		s.setCut(client, false, way)
		s.setClog(client, false, way)
	}
}

// affectedPeers returns the IDs of the servers in Fault.Others.
func (s *server) affectedPeers(f *spec.Fault) (peers []int) {
	for id := range s.in.servers {
		if id != s.ID() && (f.Others == 0 || f.Others>>id&1 == 1) {
			peers = append(peers, id)
		}
	}
	return peers
}

// eachDirection visits each sender and receiver that a fault between servers affects.
func (s *server) eachDirection(f *spec.Fault, visit func(from, to int)) {
	for _, peer := range s.affectedPeers(f) {
		for _, way := range f.Ways() {
			if way == netsim.ToClient {
				visit(peer, s.ID())
			} else {
				visit(s.ID(), peer)
			}
		}
	}
}

func blockPeers(s *server, f *spec.Fault) {
	s.in.temporarily(f.For, func(on bool) { s.setPeersBlocked(f, on) })
}

// setPeersBlocked cuts or clogs two links for each direction, because either server may dial the other.
func (s *server) setPeersBlocked(f *spec.Fault, on bool) {
	set := s.in.Net.Cut
	if f.Kind == PeersClog {
		set = s.in.Net.Clog
	}
	s.eachDirection(f, func(from, to int) {
		set(netsim.Dialler(from), to, netsim.ToServer, on)
		set(netsim.Dialler(to), from, netsim.ToClient, on)
	})
}

func (s *server) healPeerLinks() {
	s.setPeersBlocked(&spec.Fault{Kind: PeersCut, Toward: spec.TowardBoth}, false)
	s.setPeersBlocked(&spec.Fault{Kind: PeersClog, Toward: spec.TowardBoth}, false)
}

func dropLargeMessages(s *server, f *spec.Fault) {
	s.impairPeers(f, func(_ netsim.Lane, size int) bool { return size > f.Bytes })
}

func stallLane(s *server, f *spec.Fault) {
	s.impairPeers(f, func(lane netsim.Lane, _ int) bool { return f.Control == (lane == netsim.Control) })
}

func (s *server) impairPeers(f *spec.Fault, drops func(netsim.Lane, int) bool) {
	s.eachDirection(f, func(from, to int) {
		s.in.Impair(machine.Impairment{From: from, To: to, Until: s.in.Now() + f.For, Drops: drops})
	})
}
