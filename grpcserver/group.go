package grpcserver

import (
	"errors"
	"net"
	"os"
	"sync/atomic"
	"time"

	dlmv1 "dlm/api/dlm/v1"
	"dlm/grpcserver/internal/transport"
	"dlm/replica/relay"
)

// ErrRestart is wrapped by the error of Serve when the server has to be opened again: it has downloaded
// a newer state from another member, or it is about to rejoin. It is not a failure.
var ErrRestart = errors.New("grpcserver: the server must be reopened to load its new state")

// group is this server's part in its cluster: the connections to other members, and what the routing
// of clients needs to know.
//
//	node --Effects.Peers--> mesh --> another member's listener --> eventPeer --> its node
//	node --view--> route: serve a client here, or forward its connection to the leader
type group struct {
	s        *Server
	self     transport.Identity // set before the server is ready
	presence *presence
	mesh     *transport.Mesh
	seen     atomic.Pointer[view] // nil: the server is alone

	newcomer  *newcomer
	strangers seldom
	disputes  disputes // the node's turns only

	asked atomic.Pointer[string] // what an operator has asked for last
}

// view is what the node knows of the group, until changed is closed.
type view struct {
	relay.View
	serves  bool // it answers those who are connected, also while it hands over: Leads is for those who come anew
	sole    bool // it is the only voter
	members *dlmv1.Members
	since   time.Time // when this leader became known, or the one before unknown
	changed chan struct{}
}

func newGroup(s *Server) *group {
	o := s.opts
	g := &group{s: s, presence: newPresence(o), newcomer: newNewcomer()}
	conflicts := new(seldom) // apart from strangers, so that those cannot crowd these warnings out
	g.mesh = transport.New(meshHost{
		presence: g.presence, inbox: s.inbox, newcomer: g.newcomer, trusts: s.trusts,
		warn: func(text string, args ...any) { conflicts.warn(o.Logger, text, args...) },
	}, o.Network, o.credentials(), o.Logger)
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
func (g *group) see(now relay.View, serves, sole bool, members *dlmv1.Members) {
	old := g.seen.Load()
	if old != nil && old.View == now && old.serves == serves && old.sole == sole && old.members == members {
		return
	}
	if old == nil || old.members != members {
		g.mesh.SetMembers(now.Self, members.GetMembers())
	}
	next := &view{View: now, serves: serves, sole: sole, members: members, since: time.Now(), changed: make(chan struct{})}
	if old != nil && old.Leader == now.Leader {
		next.since = old.since
	}
	g.seen.Store(next)
	if old != nil {
		close(old.changed)
	}
	if old == nil || old.Leader != now.Leader {
		address := g.mesh.Address(now.Leader)
		if now.Leader == now.Self {
			address = g.self.Address
		}
		g.s.opts.Logger.Info("leader changed", "member", memberName(now.Leader), "address", address, "this_one", now.Leader == now.Self)
	}
}
