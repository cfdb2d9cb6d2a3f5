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

// KeepMost is how many bytes of a client are kept while no leader has said anything. Clients say little before they are greeted.
const KeepMost = 64 << 10

// View is what a member knows of its group. Ids of members are never 0.
type View struct {
	Self   uint64
	Leads  bool   // it serves: it leads, and has applied what former leaders acknowledged
	Leader uint64 // whom it takes for the leader, itself included; 0 = nobody
	// Succeeds: it will lead in a moment, and the one that does has sent its clients here.
	Succeeds bool
	// Parting: it has handed over, and its clients leave by themselves.
	Parting bool
}

// Action is what the owner of a connection has to do.
type Action int

const (
	// Wait: nothing for now. What the client sends is kept.
	Wait Action = iota
	// Stay: go on with what was decided before.
	Stay
	// Serve: let this member serve the connection, from the first byte on. A connection to another member is closed.
	Serve
	// Pass: connect to the member To, and pass on whatever comes, from the client's first byte on. A connection to another one is closed.
	Pass
	// Close the client's connection, and that to another member.
	Close
	// Identify: send a follower's hello. The connection then stands by, for as long as the client likes.
	Identify
)

func (a Action) String() string {
	return [...]string{"wait", "stay", "serve", "pass", "close", "identify"}[a]
}

// Conn is one connection, as the member that accepted it sees it.
type Conn struct {
	relayed bool   // by another member
	probe   bool   // the client does not want to be passed on
	standby bool   // and has been told that this member follows
	serves  bool   // this member does
	breaks  int    // tries that have ended
	to      uint64 // the member that it is passed on to, 0 = none
	broke   uint64 // the member that ended the last try; it is left alone until Retry
	heard   bool   // the client has received something
	kept    int    // bytes
	closed  bool
}

// New is for a connection that has just been accepted; relayed says that another member passes it on. Call Decide next.
func New(relayed bool) *Conn { return &Conn{relayed: relayed} }

// NewProbe is like New for a client that wants to be served by the leader only, and asks any other
// member for the cluster ID. A member without a leader does not answer: it may be left over from
// a cluster that no longer grants anything.
func NewProbe() *Conn { return &Conn{probe: true} }

// Pause is how long the owner waits before it calls Retry when Broke has said Wait.
func (c *Conn) Pause() time.Duration { return minPause << min(max(c.breaks-1, 0), maxDoublings) }

// To is the member that the connection is passed on to, 0 = none.
func (c *Conn) To() uint64 { return c.to }

// Serves says whether this member serves the connection.
func (c *Conn) Serves() bool { return c.serves }

// Keeps says whether the client's bytes have to be kept: somebody else may need them from the first one on.
func (c *Conn) Keeps() bool { return !c.serves && !c.heard && !c.closed }

// Decide is to be called at first, and whenever the member's view has changed.
func (c *Conn) Decide(v View) Action {
	switch {
	case c.closed:
		return Close
	case c.serves && (v.Leads || v.Parting):
		return Stay
	case c.serves:
		return c.close() // who ceases to lead lets its clients find the next leader
	case v.Leads && !c.heard:
		c.serves, c.to = true, 0
		return Serve
	case c.standby:
		return Wait
	case c.relayed && v.Leader != v.Self:
		return c.close() // the member that passes it on looks for the leader
	case v.Leader == 0, v.Leader == c.to:
		return c.as()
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

// as goes on as before.
func (c *Conn) as() Action {
	if c.to == 0 {
		return Wait
	}
	return Stay
}

// Broke says that the connection to the member To has ended, or could not be made. After Wait, call Retry in a Pause.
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

// Heard says that the client is sent something that came from the member To.
func (c *Conn) Heard() { c.heard = true }

// Keep counts bytes of the client that are kept. A client that says too much before anybody has answered is closed.
func (c *Conn) Keep(bytes int) Action {
	if c.kept += bytes; c.kept > KeepMost || c.standby {
		return c.close()
	}
	return c.as()
}

func (c *Conn) close() Action {
	c.closed, c.to = true, 0
	return Close
}
