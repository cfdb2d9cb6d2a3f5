package machine

import (
	"time"

	"dlm/netsim"
	"dlm/sim/internal/observe"
)

// Endpoint is a client without an engine or a process. It gets network events at once.
type Endpoint interface {
	Receive(conn uint64, frame []byte)
	Disconnected(conn uint64)
}

// dispatcher implements netsim.Handler, and passes network events to the processes. For the network,
// a "client" is whichever machine has dialed, which may be a server.
type dispatcher struct{ *Cluster }

// Handler returns what the network calls.
func (c *Cluster) Handler() netsim.Handler { return dispatcher{c} }

// dialingServer returns the server behind a network client's ID, or nil.
func (d dispatcher) dialingServer(client int) *Server {
	if id, ok := netsim.ServerOf(client); ok {
		return d.Servers[id]
	}
	return nil
}

func (d dispatcher) ClientConnected(client int, conn uint64) {
	d.HashEvent("connected", uint64(client), conn, 0)
	if s := d.dialingServer(client); s != nil {
		s.Deliver(func(time.Duration) {
			if p := s.peerConn(conn); p != nil {
				p.open, p.reportLoss = true, true
			} else {
				s.front.upstreamOpened(conn)
			}
		})
		return
	}
	d.Trace.Connection(client, conn, true)
	if client >= len(d.Clients) {
		return // an Endpoint waits for the hello
	}
	c := d.Clients[client]
	c.Deliver(func(now time.Duration) { c.Engine.Connected(now, conn) })
}

func (d dispatcher) ClientDisconnected(client int, conn uint64) {
	d.HashEvent("disconnected", uint64(client), conn, 0)
	if s := d.dialingServer(client); s != nil {
		s.Deliver(func(now time.Duration) {
			if p := s.peerConn(conn); p != nil {
				s.peerConnEnded(now, p)
			} else {
				s.front.upstreamEnded(now, conn)
			}
		})
		return
	}
	d.Trace.Connection(client, conn, false)
	if i := client - len(d.Clients); i >= 0 {
		d.Endpoints[i].Disconnected(conn)
		return
	}
	c := d.Clients[client]
	c.Deliver(func(now time.Duration) { c.Engine.Disconnected(now, conn) })
}

func (d dispatcher) ClientReceive(client int, conn uint64, frame []byte) {
	d.HashEvent("arrives at client", uint64(client), conn, uint64(len(frame)))
	if s := d.dialingServer(client); s != nil {
		s.Deliver(func(time.Duration) { s.front.upstreamReceived(conn, frame) })
		return
	}
	if i := client - len(d.Clients); i >= 0 {
		d.Endpoints[i].Receive(conn, frame)
		return
	}
	c := d.Clients[client]
	late := d.Net.Delivering() == netsim.CopyLate
	c.Deliver(func(now time.Duration) { c.receive(now, conn, frame, late) })
}

func (d dispatcher) ServerPresent(server int) (answers, listens bool) {
	s := d.Servers[server]
	refuses := s.refusesNextPeer
	s.refusesNextPeer = false
	return !s.poweredOff, s.up && !refuses
}

func (d dispatcher) ServerAccept(server int, conn uint64, peer bool) bool {
	s := d.Servers[server]
	s.Deliver(func(now time.Duration) { s.front.accept(now, conn, peer) })
	return s.up
}

func (d dispatcher) ServerDisconnected(server int, conn uint64) {
	s := d.Servers[server]
	s.Deliver(func(time.Duration) { s.front.disconnected(conn) })
}

func (d dispatcher) ServerReceive(server int, conn uint64, frame []byte) {
	d.HashEvent("arrives at server", conn, uint64(len(frame)), 0)
	s := d.Servers[server]
	s.deliverFrame(len(frame), func(now time.Duration) { s.front.receive(now, conn, frame) })
}

func (d dispatcher) ServerPosted(server, from int, frame []byte) {
	d.HashEvent("arrives at peer", uint64(server), uint64(from), uint64(len(frame)))
	s := d.Servers[server]
	d.Servers[from].lastHeard = d.Now()
	member, data := observe.SplitPeerFrame(frame)
	s.Deliver(func(now time.Duration) { s.receivePeer(now, member, data) })
}
