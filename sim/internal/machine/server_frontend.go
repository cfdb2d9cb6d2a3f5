package machine

import (
	"slices"
	"time"

	dlmv1 "dlm/api/dlm/v1"
	"dlm/netsim"
	"dlm/replica/relay"
	"dlm/sim/internal/observe"
	"dlm/sim/spec"
)

// frontend has a server's client connections. In a cluster, package relay decides who serves each.
//
//	client --> clientConn --upstream--> the leader
//	                '--> the node, if this server leads
type frontend struct {
	server *Server
	conns  []*clientConn // a single server keeps none
	view   relay.View    // under which they were last routed
}

type clientConn struct {
	id           uint64
	route        *relay.Conn
	upstream     uint64 // the connection to the leader, or 0
	upstreamOpen bool
	buffered     [][]byte // all of the client's frames, for as long as the route may change
}

// upstreamID identifies a forwarded connection in the network.
type upstreamID struct {
	dialer int
	conn   uint64
}

func (f *frontend) single() bool         { return len(f.server.cluster.Servers) == 1 }
func (f *frontend) net() *netsim.Network { return f.server.cluster.Net }
func (f *frontend) dialer() int          { return netsim.Dialler(f.server.id) }

func (f *frontend) currentView() relay.View {
	n := f.server.Replica
	return relay.View{
		Self: f.server.Member(), Leads: n.Leading(), Leader: n.Leader(), Succeeds: n.Succeeds(), Parting: n.Parting(),
	}
}

func (f *frontend) byID(id uint64) *clientConn {
	return find(f.conns, func(c *clientConn) bool { return c.id == id })
}

func (f *frontend) byUpstream(id uint64) *clientConn {
	return find(f.conns, func(c *clientConn) bool { return c.upstream == id })
}

func (f *frontend) accept(now time.Duration, id uint64, forwarded bool) {
	if f.single() {
		f.connectNode(now, id)
		return
	}
	c := &clientConn{id: id, route: relay.New(forwarded)}
	if !forwarded && f.isProbe(id) {
		c.route = relay.NewProbe()
	}
	f.conns = append(f.conns, c)
	if f.server.Replica.Succeeds() && !forwarded {
		f.server.cluster.Count("connections held by the next leader")
	}
	f.perform(now, c, c.route.Decide(f.currentView()))
}

func (f *frontend) isProbe(id uint64) bool {
	clients := f.server.cluster.Clients
	client, conn := f.net().Origin(id)
	return client >= 0 && client < len(clients) && clients[client].probes[conn]
}

// credential returns what the client behind a connection presents: nothing in a plan without permissions.
func (f *frontend) credential(id uint64) credential {
	cluster := f.server.cluster
	if !cluster.Config.Rights {
		return credential{}
	}
	client, conn := f.net().Origin(id)
	if client < 0 {
		return cluster.forwardedFor[upstreamID{client, conn}]
	}
	if client < len(cluster.Clients) { // the others are naive
		return cluster.Clients[client].presented(conn)
	}
	return credential{name: spec.CallerName(client)}
}

// connectNode gives a connection to the node, and authenticates it.
func (f *frontend) connectNode(now time.Duration, id uint64) {
	node, cluster := f.server.Replica, f.server.cluster
	node.Connect(now, id)
	presented := f.credential(id)
	if cluster.Config.Tokens && !cluster.Config.TokenFiles {
		presented.token = spec.AccessToken(presented.name, id)
	}
	caller := presented.name
	if bearer := node.Core().AccessTokens().Caller(presented.token); bearer != "" {
		cluster.Count("tokens shown")
		caller = bearer
	}
	cluster.callers[id] = caller
	node.Knows(id, caller)
}

func (f *frontend) connection(id uint64) observe.Connection {
	s := f.server
	on := observe.Connection{ID: id, Caller: s.cluster.callers[id], Applied: s.Replica.Applied()}
	if s.cluster.Config.WallClocks {
		on.Date = uint64(s.wallMillis())
	}
	return on
}

func (f *frontend) disconnected(id uint64) {
	if f.single() {
		f.server.Replica.Disconnect(id)
	} else if c := f.byID(id); c != nil {
		f.remove(c)
	}
}

// receive serves, buffers or forwards a client's frame.
func (f *frontend) receive(now time.Duration, id uint64, frame []byte) {
	if f.single() {
		f.serve(now, id, frame)
		return
	}
	c := f.byID(id)
	switch {
	case c == nil: // it was closed before the frame arrived
		return
	case c.route.Serves():
		f.serve(now, id, frame)
		return
	case c.route.Keeps():
		c.buffered = append(c.buffered, frame)
		if action := c.route.Keep(len(frame)); action == relay.Close {
			f.perform(now, c, action)
			return
		}
	}
	if c.upstreamOpen {
		f.net().SendToServer(f.dialer(), c.upstream, frame)
	}
}

func (f *frontend) serve(now time.Duration, id uint64, frame []byte) {
	cluster, decoded := f.server.cluster, &dlmv1.ClientFrame{}
	if !cluster.Decode(frame, decoded) {
		return
	}
	cluster.Trace.ServerReceived(f.server.id, decoded)
	f.server.recordCommit() // the node may answer from its applied state
	cluster.On.FrameArrived.Publish(observe.ArrivedFrame{On: f.connection(id), Frame: decoded})
	f.server.Replica.Receive(now, id, decoded)
}

func (f *frontend) send(id uint64, frame *dlmv1.ServerFrame) {
	cluster, on := f.server.cluster, f.connection(id)
	if hello := frame.GetHello(); hello != nil {
		cluster.On.HelloSent.Publish(observe.ServerHello{On: on, Hello: hello})
	}
	for _, a := range frame.GetAnswers() {
		cluster.On.AnswerSent.Publish(observe.ServerAnswer{Server: f.server, On: on, Answer: a})
	}
	for _, a := range frame.GetReads() {
		cluster.On.ReadAnswerSent.Publish(observe.ServerReadAnswer{On: on, ReadAnswer: a})
	}
	if encoded, ok := cluster.Encode(frame); ok {
		f.net().SendToClient(id, encoded)
	}
}

// perform carries out a decision of package relay.
func (f *frontend) perform(now time.Duration, c *clientConn, action relay.Action) {
	s, cluster := f.server, f.server.cluster
	switch action {
	case relay.Serve:
		f.closeUpstream(c)
		f.connectNode(now, c.id)
		for _, frame := range c.buffered {
			f.serve(now, c.id, frame)
		}
		c.buffered = nil
		cluster.Count("connections served")
	case relay.Pass:
		f.closeUpstream(c)
		s.dials++
		c.upstream = s.dials
		cluster.forwardedFor[upstreamID{f.dialer(), c.upstream}] = f.credential(c.id)
		f.net().Dial(f.dialer(), c.upstream, observe.ServerOf(c.route.To()))
		cluster.Count("connections passed on")
	case relay.Identify:
		clusterID := s.Replica.Core().ClusterID()
		hello := &dlmv1.Hello{ClusterId: clusterID[:], MemberId: s.Member(), Follower: true, Standby: true}
		f.send(c.id, &dlmv1.ServerFrame{Hello: hello})
		cluster.Count("probes answered by a follower")
	case relay.Close:
		f.net().HangUp(c.id)
		f.remove(c)
		cluster.Count("connections closed by a server")
	}
}

func (f *frontend) closeUpstream(c *clientConn) {
	if c.upstream != 0 {
		f.net().Close(f.dialer(), c.upstream)
	}
	c.upstream, c.upstreamOpen = 0, false
}

func (f *frontend) remove(c *clientConn) {
	f.closeUpstream(c)
	if c.route.Serves() {
		f.server.Replica.Disconnect(c.id)
	}
	f.conns = slices.DeleteFunc(f.conns, func(other *clientConn) bool { return other == c })
}

// reroute routes all connections again if the node's view of the leader has changed. steppedDown
// says that the node has stopped leading since the last call, even if it leads again by now.
func (f *frontend) reroute(steppedDown bool) {
	if f.single() {
		return
	}
	view := f.currentView()
	if view == f.view && !steppedDown {
		return
	}
	f.view = view
	now := f.server.LocalTime()
	for _, c := range slices.Clone(f.conns) {
		if steppedDown && c.route.Serves() {
			f.perform(now, c, c.route.Decide(relay.View{Self: view.Self}))
		} else {
			f.perform(now, c, c.route.Decide(view))
		}
	}
	f.server.wake(0) // the node may have new connections to answer
}

func (f *frontend) upstreamOpened(id uint64) {
	if c := f.byUpstream(id); c != nil {
		c.upstreamOpen = true
		for _, frame := range c.buffered {
			f.net().SendToServer(f.dialer(), id, frame)
		}
	}
}

func (f *frontend) upstreamReceived(id uint64, frame []byte) {
	if c := f.byUpstream(id); c != nil {
		c.route.Heard()
		c.buffered = nil
		f.net().SendToClient(c.id, frame)
	}
}

func (f *frontend) upstreamEnded(now time.Duration, id uint64) {
	c := f.byUpstream(id)
	if c == nil {
		return
	}
	c.upstream, c.upstreamOpen = 0, false
	action := c.route.Broke()
	f.perform(now, c, action)
	if action != relay.Wait {
		return
	}
	f.server.Later(c.route.Pause(), func() {
		if f.byID(c.id) == c {
			f.perform(f.server.LocalTime(), c, c.route.Retry(f.currentView()))
		}
	})
}
