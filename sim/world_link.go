package sim

import (
	"time"

	"dlm/netsim"
)

// The world as the network's handler: it hands what arrives to the processes.

// ClientConnected implements netsim.Handler.
func (w *World) ClientConnected(client int, conn uint64) {
	w.mark("connected", uint64(client), conn, 0)
	if s := w.dialler(client); s != nil {
		s.deliver(func(time.Duration) {
			if l := s.lineOf(conn); l != nil {
				l.stands, l.known = true, true
			} else {
				s.relayStands(conn)
			}
		})
		return
	}
	w.scribe.connection(client, conn, true)
	if client >= len(w.clients) {
		return // a naive one waits for the hello
	}
	c := w.clients[client]
	c.deliver(func(now time.Duration) { c.engine.Connected(now, conn) })
}

// dialler is the server that is the client of another one under that number; nil if a client is.
func (w *World) dialler(client int) *server {
	if i, is := netsim.ServerOf(client); is {
		return w.servers[i]
	}
	return nil
}

// ClientDisconnected implements netsim.Handler.
func (w *World) ClientDisconnected(client int, conn uint64) {
	w.mark("disconnected", uint64(client), conn, 0)
	if s := w.dialler(client); s != nil {
		s.deliver(func(now time.Duration) {
			if l := s.lineOf(conn); l != nil {
				s.lineEnds(now, l)
			} else {
				s.relayBreaks(now, conn)
			}
		})
		return
	}
	w.scribe.connection(client, conn, false)
	if i := client - len(w.clients); i >= 0 {
		w.naives[i].disconnected(conn)
		return
	}
	c := w.clients[client]
	c.deliver(func(now time.Duration) { c.engine.Disconnected(now, conn) })
}

// ClientReceive implements netsim.Handler.
func (w *World) ClientReceive(client int, conn uint64, frame []byte) {
	w.mark("arrives at client", uint64(client), conn, uint64(len(frame)))
	if s := w.dialler(client); s != nil {
		s.deliver(func(time.Duration) { s.relayReceives(conn, frame) })
		return
	}
	if i := client - len(w.clients); i >= 0 {
		w.naives[i].receive(conn, frame)
		return
	}
	c := w.clients[client]
	c.deliver(func(now time.Duration) { c.receive(now, conn, frame) })
}

// ServerAccept implements netsim.Handler.
func (w *World) ServerAccept(server int, conn uint64, peer bool) bool {
	s := w.servers[server]
	s.deliver(func(now time.Duration) { s.accept(now, conn, peer) })
	return s.up
}

// ServerDisconnected implements netsim.Handler.
func (w *World) ServerDisconnected(server int, conn uint64) {
	s := w.servers[server]
	s.deliver(func(time.Duration) { s.disconnected(conn) })
}

// ServerReceive implements netsim.Handler.
func (w *World) ServerReceive(server int, conn uint64, frame []byte) {
	w.mark("arrives at server", conn, uint64(len(frame)), 0)
	s := w.servers[server]
	s.deliver(func(now time.Duration) { s.take(now, conn, frame) })
}

// ServerPosted implements netsim.Handler.
func (w *World) ServerPosted(server, from int, frame []byte) {
	w.mark("arrives at peer", uint64(server), uint64(from), uint64(len(frame)))
	s := w.servers[server]
	w.servers[from].heard = w.sim.Now()
	member, data := posted(frame)
	s.deliver(func(now time.Duration) {
		s.met(member)
		s.mustTrust(member, data)
		s.node.ReceivePeer(now, member, data)
	})
}
