package grpcserver

import (
	"cmp"
	"errors"
	"net"
	"os"
	"sync"
	"sync/atomic"
	"time"

	dlmv1 "dlm/api/dlm/v1"
	"dlm/replica"
	"dlm/replica/relay"
)

// ErrRestart is wrapped by what Serve returns when the data directory holds the newer state of another member, which this one has pulled.
// It is no failure: open the directory again and serve.
var ErrRestart = errors.New("grpcserver: the state of another member has taken the place of this one's: open the data directory again")

// group is this server's part in its group: connections to other members, and what clients' connections need to know of it.
//
//	node --Effects.Peers--> line of an address ---> another member's door --> eventPeer --> its node
//	node --view--> route: serve a client here, or pass its connection on to the leader
//
// A server that is alone has none of these connections. It listens for others that want to join it.
type group struct {
	s    *Server
	self member
	seen atomic.Pointer[view] // nil: the server is alone

	newcomer  *newcomer
	strangers seldom
	disputes  disputes // the node's turns only

	asked atomic.Pointer[string] // what an operator has asked for last

	mu    sync.Mutex
	lines map[string]*line     // by address
	used  map[string]time.Time // when there was something to send on them last
	book  map[uint64]string    // addresses of those who have called, which may have moved since the table of members was written
	ended bool
}

// view is what the node knows of the group, until changed is closed.
type view struct {
	relay.View
	serves  bool // it answers those who are connected, also while it hands over: Leads is for those who come anew
	members *dlmv1.Members
	leader  string    // its address
	since   time.Time // when this leader became known, or the one before unknown
	changed chan struct{}
}

func newGroup(s *Server) *group {
	g := &group{s: s, lines: map[string]*line{}, used: map[string]time.Time{}, book: map[uint64]string{}, newcomer: newNewcomer()}
	g.asked.Store(new(string))
	return g
}

// advertised is the address under which others reach a listener: a host that stands for all of a machine's addresses is none.
func advertised(asked string, l net.Listener) string {
	if asked != "" || l == nil {
		return asked
	}
	host, port, err := net.SplitHostPort(l.Addr().String())
	if err != nil {
		return ""
	}
	if ip := net.ParseIP(host); ip != nil && ip.IsUnspecified() {
		if name, err := os.Hostname(); err == nil {
			host = name
		}
	}
	return net.JoinHostPort(host, port)
}

// see takes what the node knows now. Only the node's turns call it.
func (g *group) see(now relay.View, serves bool, members *dlmv1.Members) {
	old := g.seen.Load()
	if old != nil && old.View == now && old.serves == serves && old.members == members {
		return
	}
	next := &view{View: now, serves: serves, members: members, leader: g.address(now.Leader, members), since: time.Now(), changed: make(chan struct{})}
	if old != nil && old.Leader == now.Leader {
		next.since = old.since
	}
	g.seen.Store(next)
	if old != nil {
		close(old.changed)
	}
	if old == nil || old.Leader != now.Leader {
		g.s.opts.Logger.Info("the group's leader", "member", memberName(now.Leader), "address", next.leader, "this_one", now.Leader == now.Self)
	}
}

// carry hands the node's messages to the lines of those whom they are for. What has no address, or no room, is lost: raft sends it again.
func (g *group) carry(frames []replica.PeerFrame, members *dlmv1.Members) {
	if len(frames) == 0 {
		return
	}
	g.mu.Lock()
	defer g.mu.Unlock()
	if g.ended {
		return
	}
	if now := g.seen.Load(); now != nil && now.Leader == 0 {
		// Who stands for election may know nothing but old addresses. A call tells the others its own.
		g.callAll(nil)
	}
	for _, f := range frames {
		if f.To == 0 {
			g.callAll(f.Data)
			continue
		}
		if address := cmp.Or(g.addressOf(f.To, members), f.Address); address != "" {
			g.lineTo(address).send(f.Data)
		}
	}
}

// callAll sends to the servers that this one was told to join, or to those that have called it. It is called with mu held.
func (g *group) callAll(data []byte) {
	if len(g.s.opts.Join) == 0 {
		for _, address := range g.book {
			g.lineTo(address).send(data)
		}
	}
	for _, address := range g.s.opts.Join {
		g.lineTo(address).send(data)
	}
}

func (g *group) address(id uint64, members *dlmv1.Members) string {
	g.mu.Lock()
	defer g.mu.Unlock()
	return g.addressOf(id, members)
}

// addressOf is called with mu held.
func (g *group) addressOf(id uint64, members *dlmv1.Members) string {
	if address := g.book[id]; address != "" {
		return address
	}
	for _, m := range members.GetMembers() {
		if m.GetId() == id {
			return m.GetAddress()
		}
	}
	return ""
}

func (g *group) lineTo(address string) *line {
	l := g.lines[address]
	g.used[address] = time.Now()
	if l == nil {
		l = &line{g: g, address: address, queue: make(chan []byte, lineLength), quit: make(chan struct{})}
		g.lines[address] = l
		g.s.running.Go(l.run)
	}
	return l
}

// lineIdle is how long a line without a connection is kept when there is nothing to send: its member may have left, or moved.
const lineIdle = time.Minute

// dropIdle ends a line of which that is so.
func (g *group) dropIdle(l *line) {
	g.mu.Lock()
	defer g.mu.Unlock()
	if !g.ended && g.lines[l.address] == l && time.Since(g.used[l.address]) >= lineIdle {
		delete(g.lines, l.address)
		delete(g.used, l.address)
		close(l.quit)
	}
}

// met notes the address of a member that has called.
func (g *group) met(m member) {
	if m.address == "" {
		return
	}
	g.mu.Lock()
	defer g.mu.Unlock()
	g.book[m.id] = m.address
}

// end ends all lines.
func (g *group) end() {
	g.mu.Lock()
	defer g.mu.Unlock()
	if !g.ended {
		g.ended = true
		for _, l := range g.lines {
			close(l.quit)
		}
	}
}
