package netsim

import "time"

// Clog blocks or unblocks one direction of a link. While it is blocked, frames and disconnects queue
// up. When it is unblocked, they all arrive at once, in order.
func (n *Network) Clog(client, server int, way Way, on bool) {
	l := n.link(client, server)
	l.clogged[way] = on
	n.release(l, way)
}

// IsCut reports whether either direction of the link is cut.
func (n *Network) IsCut(client, server int) bool {
	l := n.link(client, server)
	return l.cut[ToServer] || l.cut[ToClient]
}

// Break delivers the first half of what is queued on a clogged link, and resets the client's
// connections over that link. The other half is lost.
func (n *Network) Break(client, server int) {
	l := n.link(client, server)
	half := 0
	for way := range l.piled {
		arrive := l.piled[way][:len(l.piled[way])/2]
		half += len(arrive)
		l.clogged[way], l.piled[way] = false, nil
		n.arrive(arrive)
	}
	if half > 0 {
		n.Stats.HalfResets++
	}
	// This runs after the deliveries above. Nothing arrives on the connections afterwards.
	n.sim.After(0, func() {
		for _, c := range sortedConns(n.byOwn) {
			if c.client == client && c.server == server {
				n.Stats.Resets++
				n.endServer(c)
				n.endClient(c)
			}
		}
	})
}

// release delivers the queued events, unless the direction is still clogged or cut.
func (n *Network) release(l *link, way Way) {
	if l.clogged[way] || l.cut[way] || len(l.piled[way]) == 0 {
		return
	}
	if len(l.piled[way]) >= 10 {
		n.Stats.Bursts++
	}
	n.arrive(l.piled[way])
	l.piled[way] = nil
}

func (n *Network) arrive(all []func()) {
	for _, f := range all {
		n.sim.After(0, f)
	}
}

// pass runs f, or queues it while the direction is clogged. ends says that f reports a disconnect,
// which is also queued while the direction is cut. Frames on a cut link are dropped by deliver.
func (n *Network) pass(l *link, way Way, ends bool, f func()) {
	if l.clogged[way] || ends && l.cut[way] {
		l.piled[way] = append(l.piled[way], f)
		return
	}
	f()
}

func (n *Network) endDelay(c *conn, way Way) time.Duration {
	h := Hash(n.seed, uint64(c.client), uint64(c.server), 5+uint64(way), c.id)
	f := n.of(c.client)
	return n.link(c.client, c.server).path.RoundTrip/2 + between(Hash(h, saltEnd), f.DelayMin, f.DelayMax)
}

func (n *Network) endClientLater(c *conn) {
	n.sim.After(n.endDelay(c, ToClient), func() {
		n.pass(n.link(c.client, c.server), ToClient, true, func() { n.endClient(c) })
	})
}

func (n *Network) endServerLater(c *conn) {
	n.sim.After(n.endDelay(c, ToServer), func() {
		n.pass(n.link(c.client, c.server), ToServer, true, func() { n.endServer(c) })
	})
}

func (n *Network) endServer(c *conn) {
	if !c.serverUp {
		return
	}
	c.serverUp = false
	delete(n.conns, c.id)
	n.handler.ServerDisconnected(c.server, c.id)
}

func (n *Network) endClient(c *conn) {
	if c.clientOpen {
		n.forgetClient(c)
		n.handler.ClientDisconnected(c.client, c.own)
	}
}

func (n *Network) forgetClient(c *conn) {
	c.clientOpen = false
	delete(n.byOwn, clientConn{c.client, c.own})
	if l := n.link(c.client, c.server); l.live == c {
		l.live = nil
	}
}

// Blocked says whether a way of a link is cut or clogged.
func (n *Network) Blocked(client, server int, way Way) bool {
	l := n.link(client, server)
	return l.cut[way] || l.clogged[way]
}
