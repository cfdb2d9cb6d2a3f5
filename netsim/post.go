package netsim

// Servers dial each other too, so each server also has a client number, which is negative. A link
// between servers is therefore numbered, faulted and cut like any other. Each pair of servers has two
// links, one for each dialer.
//
//	server 0 = client -1 --[ link (-1,1) ]--> server 1
//	server 1 = client -2 --[ link (-2,0) ]--> server 0

// Dialler returns the client number that a server uses when it dials another server.
func Dialler(server int) int { return -1 - server }

// ServerOf is the inverse of Dialler. It reports false for the number of a real client.
func ServerOf(client int) (server int, is bool) { return -1 - client, client < 0 }

// SetPeerFaults replaces the faults of the links between servers, for the messages sent from now on.
// The field Only of the clients' faults applies to these links too.
func (n *Network) SetPeerFaults(f Faults) { n.peers = f }

// of returns the faults of a client's links.
func (n *Network) of(client int) *Faults {
	if client < 0 {
		return &n.peers
	}
	return &n.faults
}

// Lane is one of the two streams from a server to another. Neither waits for the other's backlog.
type Lane int

// The lanes.
const (
	Control Lane = iota
	Bulk
)

// Post sends a frame from one server to another, without a connection. The frame may be lost silently.
// The caller may reuse frame afterwards.
func (n *Network) Post(from, to int, lane Lane, frame []byte) {
	l := n.link(Dialler(from), to)
	if l.posts[lane] == nil {
		l.posts[lane] = &conn{client: Dialler(from), server: to, posts: true, serverUp: true}
	}
	n.send(l.posts[lane], ToServer, frame)
}

// HangUp ends a connection from its server's side; the client is told after a delay.
func (n *Network) HangUp(id uint64) {
	c := n.conns[id]
	if c == nil {
		return
	}
	c.serverUp = false
	delete(n.conns, id)
	n.endClientLater(c)
}

// Line opens a server's long-lived connection to another server. It carries no frames, since those use
// Post. It only models what TCP reveals about the other process: the connection ends when that process
// exits, and new ones are refused until another starts. It does not reveal a powered-off machine, a cut
// link or a paused process.
func (n *Network) Line(from int, own uint64, to int) {
	n.dial(&conn{client: Dialler(from), server: to, own: own, line: true})
}

// accept reports whether the server's machine responds to a new connection, and whether it accepts it.
func (n *Network) accept(c *conn, refused bool) (answers, accepted bool) {
	if !c.line {
		return true, !refused && n.handler.ServerAccept(c.server, c.id, c.client < 0)
	}
	answers, listens := n.handler.ServerPresent(c.server)
	return answers, listens && !refused
}

// meetsLine is called when a posted frame arrives, which in reality would have used the link's line. If
// the server's end of the line belonged to an earlier process, the machine resets the connection.
func (n *Network) meetsLine(l *link) {
	if c := l.line; c != nil && c.clientOpen && !c.serverUp {
		if answers, _ := n.handler.ServerPresent(c.server); answers {
			n.endClientLater(c)
		}
	}
}
