package netsim

// Servers are ends that dial, too: each has a number among the clients, below theirs. So a link between servers has numbers, faults and
// cuts like any other, and one for each of the two that may dial.
//
//	server 0 = client -1 --[ link (-1,1) ]--> server 1
//	server 1 = client -2 --[ link (-2,0) ]--> server 0

// Dialler is the number of a server where it is the client of another.
func Dialler(server int) int { return -1 - server }

// ServerOf is the server that dials under a number; false if a client does.
func ServerOf(client int) (server int, is bool) { return -1 - client, client < 0 }

// SetPeerFaults replaces the faults of the links between servers, for the messages sent from now on. Which hits may strike is said by
// the clients' faults for all.
func (n *Network) SetPeerFaults(f Faults) { n.peers = f }

// of are the faults of a client's links.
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

// Post sends a frame from one server to another, without a connection: it may be lost, and nobody
// hears of that. The frame may be changed afterwards.
func (n *Network) Post(from, to int, lane Lane, frame []byte) {
	l := n.link(Dialler(from), to)
	if l.posts[lane] == nil {
		l.posts[lane] = &conn{client: Dialler(from), server: to, posts: true, serverUp: true}
	}
	n.send(l.posts[lane], ToServer, frame)
}

// HangUp ends a connection from its server's side; the client hears of it later.
func (n *Network) HangUp(id uint64) {
	c := n.conns[id]
	if c == nil {
		return
	}
	c.serverUp = false
	delete(n.conns, id)
	n.endClientLater(c)
}

// Line makes a connection that a server keeps to another one. What it sends goes by Post; the line only tells, as TCP would, whether
// somebody is there: it ends when the other process does, and the next one is refused until there is another process. Of a machine that was
// switched off, of a cut link and of a process that stands still it tells nothing.
func (n *Network) Line(from int, own uint64, to int) {
	n.dial(&conn{client: Dialler(from), server: to, own: own, line: true})
}

// accept asks the server's machine about a connection that has arrived there.
func (n *Network) accept(c *conn, refused bool) (answers, accepted bool) {
	if !c.line {
		return true, !refused && n.handler.ServerAccept(c.server, c.id, c.client < 0)
	}
	answers, listens := n.handler.ServerPresent(c.server)
	return answers, listens && !refused
}

// meetsLine is called when a frame arrives that would have come over the link's line. If the server's end of that belonged to a former
// process, the machine answers that it knows no such connection.
func (n *Network) meetsLine(l *link) {
	if c := l.line; c != nil && c.clientOpen && !c.serverUp {
		if answers, _ := n.handler.ServerPresent(c.server); answers {
			n.endClientLater(c)
		}
	}
}
