package sim

import (
	"slices"
	"time"

	dlmv1 "dlm/api/dlm/v1"
	"dlm/netsim"
	"dlm/replica/relay"
)

// accepted is a client's connection at a server of a group. Package relay decides who serves it, and the server does what it says.
//
//	client --conn--> [ accepted ] --own--> the server that leads
//	                      '------> the node, if that is this server
type accepted struct {
	id     uint64 // the network's
	conn   *relay.Conn
	own    uint64   // the connection to another server, 0 = there is none
	stands bool     // that one does
	kept   [][]byte // the client's frames from the first one on, while relay says so
}

// alone says whether there is nobody to pass connections on to.
func (s *server) alone() bool { return len(s.w.servers) == 1 }

func (s *server) viewed() relay.View {
	return relay.View{
		Self: s.member(), Leads: s.node.Leading(), Leader: s.node.Leader(), Succeeds: s.node.Succeeds(), Parting: s.node.Parting(),
	}
}

func (s *server) accept(now time.Duration, conn uint64, peer bool) {
	if s.alone() {
		s.node.Connect(now, conn)
		s.node.Knows(conn, s.proved(conn))
		return
	}
	a := &accepted{id: conn, conn: relay.New(peer)}
	if client, own := s.w.net.Origin(conn); !peer && client >= 0 && client < len(s.w.clients) && s.w.clients[client].probes[own] {
		a.conn = relay.NewProbe()
	}
	s.accepted = append(s.accepted, a)
	if s.node.Succeeds() && !peer {
		s.w.count("connections held by the next leader")
	}
	s.do(now, a, a.conn.Decide(s.viewed()))
}

func (s *server) disconnected(conn uint64) {
	if s.alone() {
		s.node.Disconnect(conn)
		return
	}
	if a := s.byID(conn); a != nil {
		s.forget(a)
	}
}

// take takes a frame of a client in, or passes it on.
func (s *server) take(now time.Duration, conn uint64, frame []byte) {
	if s.alone() {
		s.receive(now, conn, frame)
		return
	}
	a := s.byID(conn)
	switch {
	case a == nil: // it was closed before the frame came
		return
	case a.conn.Serves():
		s.receive(now, conn, frame)
		return
	case a.conn.Keeps():
		a.kept = append(a.kept, frame)
		if act := a.conn.Keep(len(frame)); act == relay.Close {
			s.do(now, a, act)
			return
		}
	}
	if a.stands {
		s.w.net.SendToServer(netsim.Dialler(s.id), a.own, frame)
	}
}

// do does what was decided about a connection.
func (s *server) do(now time.Duration, a *accepted, act relay.Action) {
	switch act {
	case relay.Serve:
		s.leave(a)
		s.node.Connect(now, a.id)
		s.node.Knows(a.id, s.proved(a.id))
		for _, f := range a.kept {
			s.receive(now, a.id, f)
		}
		a.kept = nil
		s.w.count("connections served")
	case relay.Pass:
		s.leave(a)
		s.dials++
		a.own = s.dials
		s.w.passed[passed{netsim.Dialler(s.id), a.own}] = s.w.caller(a.id)
		s.w.net.Dial(netsim.Dialler(s.id), a.own, serverOf(a.conn.To()))
		s.w.count("connections passed on")
	case relay.Identify:
		cluster := s.node.Core().ClusterID()
		hello := &dlmv1.Hello{ClusterId: cluster[:], MemberId: s.member(), Follower: true, Standby: true}
		frame, _ := (&dlmv1.ServerFrame{Hello: hello}).MarshalVT()
		s.w.net.SendToClient(a.id, frame)
		s.w.count("probes answered by a follower")
	case relay.Close:
		s.w.net.HangUp(a.id)
		s.forget(a)
		s.w.count("connections closed by a server")
	}
}

// leave closes the connection to another server.
func (s *server) leave(a *accepted) {
	if a.own != 0 {
		s.w.net.Close(netsim.Dialler(s.id), a.own)
	}
	a.own, a.stands = 0, false
}

// forget ends what there is of a connection on this server.
func (s *server) forget(a *accepted) {
	s.leave(a)
	if a.conn.Serves() {
		s.node.Disconnect(a.id)
	}
	s.accepted = without(s.accepted, a)
}

// look decides anew about all connections if the node has another view of who leads. hangup: it has ceased to lead since.
func (s *server) look(hangup bool) {
	v := s.viewed()
	if s.alone() || v == s.view && !hangup {
		return
	}
	now := s.read()
	s.view = v
	for _, a := range slices.Clone(s.accepted) {
		if hangup && a.conn.Serves() {
			s.do(now, a, a.conn.Decide(relay.View{Self: v.Self}))
		} else {
			s.do(now, a, a.conn.Decide(v))
		}
	}
	s.wake(0) // the node may have connections that it has not answered
}

func (s *server) byID(conn uint64) *accepted {
	for _, a := range s.accepted {
		if a.id == conn {
			return a
		}
	}
	return nil
}

func (s *server) byOwn(own uint64) *accepted {
	for _, a := range s.accepted {
		if a.own == own {
			return a
		}
	}
	return nil
}

// What becomes of the connections to other servers.

func (s *server) relayStands(own uint64) {
	if a := s.byOwn(own); a != nil {
		a.stands = true
		for _, f := range a.kept {
			s.w.net.SendToServer(netsim.Dialler(s.id), own, f)
		}
	}
}

func (s *server) relayReceives(own uint64, frame []byte) {
	if a := s.byOwn(own); a != nil {
		a.conn.Heard()
		a.kept = nil
		s.w.net.SendToClient(a.id, frame)
	}
}

func (s *server) relayBreaks(now time.Duration, own uint64) {
	a := s.byOwn(own)
	if a == nil {
		return
	}
	a.own, a.stands = 0, false
	act := a.conn.Broke()
	s.do(now, a, act)
	if act != relay.Wait {
		return
	}
	s.after(a.conn.Pause(), func() {
		s.deliver(func(now time.Duration) {
			if s.byID(a.id) == a {
				s.do(now, a, a.conn.Retry(s.viewed()))
			}
		})
	})
}
