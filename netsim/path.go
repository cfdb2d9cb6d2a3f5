package netsim

import "time"

// Path is the distance and the bandwidth of a link, in each direction. The zero value adds nothing
// to the latency that Faults draws.
type Path struct {
	RoundTrip      time.Duration
	BytesPerSecond int // 0 = unlimited
}

// bottleneckQueue is the longest that a frame waits for the traffic of other connections. The rest
// of their backlog is in their own send buffers.
const bottleneckQueue = 50 * time.Millisecond

// SetPath sets a link's path, for the messages sent from now on.
func (n *Network) SetPath(client, server int, p Path) { n.link(client, server).path = p }

// Backlog returns how long one direction of a link needs to transmit what it has been given.
func (n *Network) Backlog(client, server int, way Way) time.Duration {
	return max(0, n.link(client, server).busy[way]-n.sim.Now())
}

// LastStraggler returns when the last slow message or late copy between servers is due.
func (n *Network) LastStraggler() time.Duration { return n.straggler }

// transit returns how long a frame takes on a connection's path. It waits for all earlier frames of
// its connection, and briefly for those of others.
func (n *Network) transit(l *link, c *conn, way Way, bytes int) time.Duration {
	if l.path.BytesPerSecond == 0 {
		return l.path.RoundTrip / 2
	}
	now := n.sim.Now()
	start := max(now, c.busy[way], min(l.busy[way], now+bottleneckQueue))
	c.busy[way] = start + time.Duration(bytes)*time.Second/time.Duration(l.path.BytesPerSecond)
	l.busy[way] = max(l.busy[way], c.busy[way])
	return c.busy[way] - now + l.path.RoundTrip/2
}

// straggles notes a message that arrives long after those sent with it.
func (n *Network) straggles(c *conn, delay time.Duration) {
	if c.posts {
		n.straggler = max(n.straggler, n.sim.Now()+delay)
	}
}
