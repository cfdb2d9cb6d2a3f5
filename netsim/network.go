package netsim

import (
	"bytes"
	"time"
)

// Faults configures the network's faults. Rates are in millionths of the messages (of the connections,
// for DialFailPPM). The zero value is a perfect network without latency.
type Faults struct {
	// DelayMin and DelayMax bound the ordinary latency of a message. Simulated 10 us .. 5 ms.
	DelayMin, DelayMax time.Duration
	// SlowPPM of the messages take up to SlowMax more (heavy tail). Simulated up to 5 s.
	SlowPPM int
	SlowMax time.Duration
	// InOrder keeps each direction of a connection in order, except for duplicates. Otherwise messages
	// are delayed independently.
	InOrder bool
	// DropPPM of the messages vanish.
	DropPPM int
	// DupPPM come twice, the second within DelayMax or so.
	DupPPM int
	// LatePPM come again up to LateMax later, on the connection that the two ends have then.
	LatePPM int
	LateMax time.Duration
	// ResetPPM of the messages break their connection instead of arriving.
	ResetPPM int
	// DialFailPPM of the connections are refused.
	DialFailPPM int
	// Only, if not empty, restricts the faults to these hits. All other messages are delivered
	// normally. This reduces a failing run to the few faults that matter.
	Only []Hit `json:",omitempty"`
}

// Handler gets what the network delivers. Its methods may send, dial and close.
type Handler interface {
	ClientConnected(client int, conn uint64)
	ClientDisconnected(client int, conn uint64)
	ClientReceive(client int, conn uint64, frame []byte)
	// ServerAccept reports a new connection, which comes from another server if peer is set. Returning
	// false refuses it, as if no process were listening.
	ServerAccept(server int, conn uint64, peer bool) bool
	ServerDisconnected(server int, conn uint64)
	ServerReceive(server int, conn uint64, frame []byte)
	// ServerPosted delivers a frame that another server sent with Post.
	ServerPosted(server, from int, frame []byte)
	// ServerPresent says whether a server's machine answers, and whether a process listens there.
	ServerPresent(server int) (answers, listens bool)
}

// Way is a direction of a link.
type Way int

// The directions.
const (
	ToServer Way = iota
	ToClient
)

// Network connects clients and servers, both numbered from 0.
type Network struct {
	sim     *Sim
	seed    uint64
	faults  Faults
	peers   Faults // of the links between servers
	handler Handler
	links   map[[2]int]*link
	conns   map[uint64]*conn // by the server's number
	origins map[uint64]origin
	byOwn   map[clientConn]*conn
	next    uint64
	sent    uint64 // number of messages sent
	Stats   Stats
	// Observe, if set, is called for every step of every message, before the step takes effect. It must
	// not use the network.
	Observe func(*Passage)
	struck  []Hit

	straggler  time.Duration // see LastStraggler
	delivering Copy          // see Delivering
}

// Stats counts what the network did.
type Stats struct {
	Sent, Delivered, Dropped, Duplicated, Late, Slow, Resets, Cut, Dials, Refused uint64
	// Elsewhere counts late copies that arrived over a different connection than the original.
	// HalfResets counts resets that delivered only part of the frames in flight. Overtaken counts
	// frames that arrived after one that was sent later. Unknown counts frames for a process that does
	// not know their connection. Bursts counts unblocked links that delivered ten or more frames at
	// once.
	Elsewhere, HalfResets, Overtaken, Unknown, Bursts uint64
}

type clientConn struct {
	client int
	conn   uint64
}

// link is the state that all connections between two endpoints share.
type link struct {
	number [2]uint64 // of the last message in each direction
	dials  uint64
	cut    [2]bool
	// A clogged direction delivers nothing. piled queues its events, in order, until it is unblocked.
	clogged [2]bool
	piled   [2][]func()
	live    *conn    // the newest established connection, or nil
	posts   [2]*conn // pseudo-connections for Post, by Lane; nil until first used
	line    *conn    // the newest connection made by Line, or nil
	path    Path
	busy    [2]time.Duration // when the path finishes transmitting
}

type conn struct {
	client, server       int
	own                  uint64 // the client's ID for the connection
	id                   uint64 // the server's ID for the connection
	clientOpen, serverUp bool
	posts                bool             // a pseudo-connection: see Post
	line                 bool             // carries no frames: see Line
	connected            bool             // the client has been told that it is connected
	early                []message        // frames for the client that arrived before it was connected
	last                 [2]time.Duration // latest delivery, for InOrder
	busy                 [2]time.Duration // when the path finishes transmitting this connection's frames
	newest               [2]uint64        // highest number that has arrived
}

// Salts that give each fault of a message an independent hash.
const (
	saltDrop = iota + 1
	saltDelay
	saltSlow
	saltSlowBy
	saltDup
	saltDupBy
	saltLate
	saltLateBy
	saltReset
	saltDial
	saltDialBy
	saltEnd
)

// NewNetwork returns a network that delivers to handler.
func NewNetwork(sim *Sim, seed uint64, faults Faults, handler Handler) *Network {
	return &Network{
		sim: sim, seed: seed, faults: faults, handler: handler,
		links: map[[2]int]*link{}, conns: map[uint64]*conn{}, origins: map[uint64]origin{}, byOwn: map[clientConn]*conn{},
	}
}

// SetFaults replaces the faults, for the messages sent from now on.
func (n *Network) SetFaults(f Faults) { n.faults = f }

// Cut partitions or heals one direction of a link.
func (n *Network) Cut(client, server int, way Way, cut bool) {
	l := n.link(client, server)
	l.cut[way] = cut
	n.release(l, way)
}

func (n *Network) link(client, server int) *link {
	l := n.links[[2]int{client, server}]
	if l == nil {
		l = &link{}
		n.links[[2]int{client, server}] = l
	}
	return l
}

// Dial opens a connection, whose ID on the client is own. The handler then gets ClientConnected,
// ClientDisconnected if the connection is refused, or no call at all.
func (n *Network) Dial(client int, own uint64, server int) {
	n.dial(&conn{client: client, server: server, own: own})
}

func (n *Network) dial(c *conn) {
	client, own, server := c.client, c.own, c.server
	l := n.link(client, server)
	l.dials++
	n.next++
	n.Stats.Dials++
	c.id, c.clientOpen = n.next, true
	n.byOwn[clientConn{client, own}] = c
	h := Hash(n.seed, uint64(client), uint64(server), 3, l.dials)
	f := n.of(client)
	there := l.path.RoundTrip/2 + between(Hash(h, saltDelay), f.DelayMin, f.DelayMax)
	back := l.path.RoundTrip/2 + between(Hash(h, saltDialBy), f.DelayMin, f.DelayMax)
	refused := n.strikes(h, saltDial, f.DialFailPPM, Hit{HitRefuse, client, server, ToServer, l.dials})
	connected := func() {
		if l.cut[ToClient] || !c.clientOpen {
			return
		}
		if c.line {
			l.line = c
		} else {
			l.live = c
		}
		c.connected = true
		n.handler.ClientConnected(client, own)
		early := c.early
		c.early = nil
		for _, m := range early {
			n.deliver(m)
		}
	}
	arrives := func() {
		if l.cut[ToServer] || !c.clientOpen {
			n.Stats.Cut++
			return
		}
		n.origins[c.id] = origin{c.client, c.own}
		answers, accepted := n.accept(c, refused)
		if !answers {
			return
		}
		if !accepted {
			n.Stats.Refused++
			n.sim.After(back, func() { n.pass(l, ToClient, true, func() { n.endClient(c) }) })
			return
		}
		c.serverUp = true
		n.conns[c.id] = c
		c.last[ToClient] = n.sim.Now() + back // with InOrder, no frame arrives before ClientConnected
		n.sim.After(back, func() { n.pass(l, ToClient, false, connected) })
	}
	n.sim.After(there, func() { n.pass(l, ToServer, false, arrives) })
	if _, is := ServerOf(client); is && !c.line {
		n.sim.After(dialMost, func() {
			if c.clientOpen && !c.connected {
				n.endServerLater(c)
				n.endClient(c)
			}
		})
	}
}

// dialMost is the timeout of a server that dials another server to forward a client, since the other
// machine may be off. Clients have their own timeouts.
const dialMost = time.Second

// SendToServer sends a frame on the client's connection own. The frame may be changed afterwards.
func (n *Network) SendToServer(client int, own uint64, frame []byte) {
	if c := n.byOwn[clientConn{client, own}]; c != nil && c.clientOpen {
		n.send(c, ToServer, frame)
	}
}

// SendToClient sends a frame on the server's connection id.
func (n *Network) SendToClient(id uint64, frame []byte) {
	if c := n.conns[id]; c != nil && c.serverUp {
		n.send(c, ToClient, frame)
	}
}

func (n *Network) send(c *conn, way Way, frame []byte) {
	l := n.link(c.client, c.server)
	l.number[way]++
	n.Stats.Sent++
	n.sent++
	h := Hash(n.seed, uint64(c.client), uint64(c.server), uint64(way), l.number[way])
	f := n.of(c.client)
	hit := func(salt uint64, ppm int, kind HitKind) bool {
		return n.strikes(h, salt, ppm, Hit{kind, c.client, c.server, way, l.number[way]})
	}
	delay := n.transit(l, c, way, len(frame)) + between(Hash(h, saltDelay), f.DelayMin, f.DelayMax)
	if hit(saltSlow, f.SlowPPM, HitSlow) {
		n.Stats.Slow++
		delay += tail(Hash(h, saltSlowBy), 0, f.SlowMax)
		n.straggles(c, delay)
	}
	m := message{id: n.sent, c: c, way: way, number: l.number[way], frame: bytes.Clone(frame)}
	n.passing(&m, StepSent, n.sim.Now()+delay)
	if hit(saltLate, f.LatePPM, HitLate) {
		n.Stats.Late++
		late := delay + between(Hash(h, saltLateBy), 0, f.LateMax)
		n.straggles(c, late)
		n.sim.After(late, func() {
			live := l.live
			if _, relayed := ServerOf(c.client); c.posts || relayed {
				live = c // other connections between the two servers forward other clients
			}
			if live != nil {
				if live != c {
					n.Stats.Elsewhere++
				}
				n.deliver(m.copy(CopyLate, live))
			} else {
				gone := m.copy(CopyLate, c)
				n.passing(&gone, StepGone, 0)
			}
		})
	}
	if hit(saltDup, f.DupPPM, HitDuplicate) {
		n.Stats.Duplicated++
		again := delay + between(Hash(h, saltDupBy), 0, 2*f.DelayMax)
		n.sim.After(again, func() { n.deliver(m.copy(CopySecond, c)) })
	}
	if hit(saltReset, f.ResetPPM, HitReset) {
		n.sim.After(delay, func() {
			n.passing(&m, StepReset, 0)
			broken := c
			if c.posts && l.line != nil {
				broken = l.line
			}
			n.Reset(broken.client, broken.own)
		})
		return
	}
	if hit(saltDrop, f.DropPPM, HitDrop) {
		n.Stats.Dropped++
		n.passing(&m, StepDropped, n.sim.Now()+delay)
		return
	}
	at := n.sim.Now() + delay
	if f.InOrder {
		at = max(at, c.last[way])
		c.last[way] = at
	}
	n.sim.At(at, func() { n.deliver(m) })
}

// message is one copy of a frame in flight.
type message struct {
	id     uint64 // unique across all links
	which  Copy
	c      *conn
	way    Way
	number uint64 // sequence number on its link
	frame  []byte
}

func (m message) copy(which Copy, c *conn) message {
	return message{id: m.id, which: which, c: c, way: m.way, number: m.number, frame: bytes.Clone(m.frame)}
}

func (n *Network) deliver(m message) {
	l := n.link(m.c.client, m.c.server)
	if l.cut[m.way] {
		n.Stats.Cut++
		n.passing(&m, StepCut, 0)
		return
	}
	if l.clogged[m.way] {
		l.piled[m.way] = append(l.piled[m.way], func() { n.deliver(m) })
		return
	}
	c := m.c
	switch {
	case m.way == ToClient && c.clientOpen && !c.connected:
		c.early = append(c.early, m) // deliver it once the connection is established
	case m.way == ToClient && c.clientOpen, m.way == ToServer && c.serverUp:
		n.Stats.Delivered++
		n.delivering = m.which
		n.passing(&m, StepDelivered, 0)
		if m.number < c.newest[m.way] {
			n.Stats.Overtaken++
		}
		c.newest[m.way] = max(c.newest[m.way], m.number)
		if c.posts {
			n.meetsLine(l)
			from, _ := ServerOf(c.client)
			n.handler.ServerPosted(c.server, from, m.frame)
		} else if m.way == ToServer {
			n.handler.ServerReceive(c.server, c.id, m.frame)
		} else {
			n.handler.ClientReceive(c.client, c.own, m.frame)
		}
	case m.way == ToServer && c.clientOpen:
		// The server's current process does not know this connection.
		n.passing(&m, StepGone, 0)
		n.Stats.Unknown++
		n.endClientLater(c)
	default:
		n.passing(&m, StepGone, 0)
	}
}

// Reset breaks a connection. Each end is told after its own delay. Frames in flight may be lost.
func (n *Network) Reset(client int, own uint64) {
	c := n.byOwn[clientConn{client, own}]
	if c == nil || !c.clientOpen {
		return
	}
	n.Stats.Resets++
	n.endServerLater(c)
	n.endClientLater(c)
}

// ResetClient breaks all connections of a client.
func (n *Network) ResetClient(client int) {
	for _, c := range sortedConns(n.byOwn) {
		if c.client == client {
			n.Reset(client, c.own)
		}
	}
}

// KeepAlive ends the client's half-open connections, as TCP's keep-alive probes eventually do.
func (n *Network) KeepAlive(client int) {
	for _, c := range sortedConns(n.byOwn) {
		if c.client == client && c.connected && !c.serverUp {
			n.endClientLater(c)
		}
	}
}

// Close ends the client's connection own; the server is told after a delay.
func (n *Network) Close(client int, own uint64) {
	c := n.byOwn[clientConn{client, own}]
	if c == nil {
		return
	}
	n.forgetClient(c)
	n.endServerLater(c)
}

// CloseClient ends all connections of a client whose process has exited, oldest first. silent delays
// the news to the server, as when a machine is switched off.
func (n *Network) CloseClient(client int, silent time.Duration) {
	for id := uint64(1); id <= n.next; id++ {
		if c := n.conns[id]; c != nil && c.client == client {
			n.forgetClient(c)
			n.sim.After(silent, func() { n.endServerLater(c) })
		}
	}
	for _, c := range sortedConns(n.byOwn) {
		if c.client == client {
			n.forgetClient(c)
		}
	}
}

// CloseServer ends all connections of a server whose process is gone. If silent, clients notice only
// when they send.
func (n *Network) CloseServer(server int, silent bool) {
	for id := uint64(1); id <= n.next; id++ {
		c := n.conns[id]
		if c == nil || c.server != server {
			continue
		}
		c.serverUp = false
		delete(n.conns, id)
		if !silent && c.clientOpen {
			n.endClientLater(c)
		}
	}
}
