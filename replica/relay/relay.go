// Package relay decides which member serves a client connection. A client needs to know only one
// member, which forwards the connection to the leader without interpreting it.
//
//	client ---> member 2 ---> member 1, the leader
//	            decides       also decides: a connection is forwarded at most once
//
// A Conn makes the decisions for one connection, and its owner carries them out. It has no clock
// and does no I/O, so the server and the simulator share it. It is not safe for concurrent use.
//
//	accepted --> no leader: wait
//	             this member leads: serve --> it loses leadership: close
//	             another member leads: forward --> it closes, or a newer leader appears:
//	                                               close if the client has received data,
//	                                               otherwise start over
//	             another member leads, and the client only probes: name the cluster, and stand by:
//	                                               serve when this member leads
//
// The client's first bytes are buffered until the leader responds, because until then they may have
// to be sent to a different leader. A client that has received data is never moved, because the old
// leader may already have answered requests that the new one would receive again.
package relay

import "time"

// The pause before a leader is tried again doubles from minPause, maxDoublings times.
const (
	minPause     = 20 * time.Millisecond
	maxDoublings = 4
)

// KeepMost is how many of a client's bytes are buffered until a leader responds. Clients send
// little before they are greeted.
const KeepMost = 64 << 10

// View is what a member knows about its cluster. Member IDs are never 0.
type View struct {
	Self   uint64
	Leads  bool   // it is the leader, and has applied everything that earlier leaders acknowledged
	Leader uint64 // the member that it believes to be the leader, possibly itself; 0 = none
	// Succeeds says that a stopping leader has named this member as its successor, and sent its clients
	// here.
	Succeeds bool
	// Parting says that this member has transferred leadership, and waits for its clients to
	// disconnect.
	Parting bool
}

// Action is what the owner of a connection has to do.
type Action int

const (
	// Wait means to buffer what the client sends, and do nothing else for now.
	Wait Action = iota
	// Stay means to continue with the previous action.
	Stay
	// Serve means to serve the connection on this member, from its first byte. Close any connection
	// to another member.
	Serve
	// Pass means to forward the connection to member To, from its first byte. Close any connection
	// to another member.
	Pass
	// Close means to close the client's connection, and any connection to another member.
	Close
	// Identify means to send the client a hello that names the cluster and says that this member is a
	// follower. The connection then stays idle, as a standby, until this member leads.
	Identify
)

func (a Action) String() string {
	return [...]string{"wait", "stay", "serve", "pass", "close", "identify"}[a]
}

// Conn is the state of one connection, on the member that accepted it.
type Conn struct {
	relayed bool   // another member has forwarded it
	probe   bool   // the client does not want to be forwarded
	standby bool   // the probe has been told that this member is a follower
	serves  bool   // this member serves it
	breaks  int    // the number of failed attempts to forward it
	to      uint64 // the member that it is forwarded to; 0 = none
	broke   uint64 // the member of the last failed attempt, which is not tried again until Retry
	heard   bool   // the client has received data
	kept    int    // the number of buffered bytes
	closed  bool
}

// New returns the state of a connection that has just been accepted. relayed says that another
// member has forwarded it. Call Decide next.
func New(relayed bool) *Conn { return &Conn{relayed: relayed} }

// NewProbe returns the state of a new connection whose client does not want to be forwarded. The leader
// serves it, and any other member only tells it the cluster ID. A member without a leader does not
// answer: it may be left over from a cluster that no longer grants anything.
func NewProbe() *Conn { return &Conn{probe: true} }

// Pause returns how long to wait before calling Retry, after Broke has returned Wait.
func (c *Conn) Pause() time.Duration { return minPause << min(max(c.breaks-1, 0), maxDoublings) }

// To returns the member that the connection is forwarded to; 0 = none.
func (c *Conn) To() uint64 { return c.to }

// Serves reports whether this member serves the connection.
func (c *Conn) Serves() bool { return c.serves }

// Keeps reports whether the client's bytes must be buffered, because another member may need them
// all.
func (c *Conn) Keeps() bool { return !c.serves && !c.heard && !c.closed }

// Decide must be called for a new connection, and whenever the member's view has changed.
func (c *Conn) Decide(v View) Action {
	switch {
	case c.closed:
		return Close
	case c.serves && (v.Leads || v.Parting):
		return Stay
	case c.serves:
		return c.close() // leadership has ended, so the client must find the new leader
	case v.Leads && !c.heard:
		c.serves, c.to = true, 0
		return Serve
	case c.standby:
		return Wait
	case c.relayed && v.Leader != v.Self:
		return c.close() // the forwarding member looks for the leader
	case v.Leader == 0, v.Leader == c.to:
		return c.unchanged()
	case c.heard:
		return c.close()
	case v.Succeeds && c.to == 0:
		return Wait
	case v.Leader == v.Self: // it will lead in a moment
		c.to = 0
		return Wait
	case v.Leader == c.broke:
		return Wait
	case c.probe:
		c.standby = true
		return Identify
	}
	c.to, c.broke = v.Leader, 0
	return Pass
}

// unchanged returns the action that continues the current state.
func (c *Conn) unchanged() Action {
	if c.to == 0 {
		return Wait
	}
	return Stay
}

// Broke records that the connection to member To has ended, or could not be made. If it returns
// Wait, call Retry after Pause.
func (c *Conn) Broke() Action {
	if c.closed || c.heard {
		return c.close()
	}
	c.to, c.broke = 0, c.to
	c.breaks++
	return Wait
}

// Retry allows the member whose connection has ended to be tried again.
func (c *Conn) Retry(v View) Action {
	c.broke = 0
	return c.Decide(v)
}

// Heard records that the client has been sent data from member To.
func (c *Conn) Heard() { c.heard = true }

// Keep counts buffered bytes. It closes a client that sends too much before any member has
// responded.
func (c *Conn) Keep(bytes int) Action {
	c.kept += bytes
	if c.kept > KeepMost || c.standby {
		return c.close()
	}
	return c.unchanged()
}

func (c *Conn) close() Action {
	c.closed, c.to = true, 0
	return Close
}
