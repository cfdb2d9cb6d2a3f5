package machine

import (
	"slices"
	"time"

	dlmv1 "dlm/api/dlm/v1"
	"dlm/netsim"
	"dlm/replica"
	"dlm/sim/internal/observe"
)

// peering is a server's side of its links to the other servers.
type peering struct {
	peerConns       []*peerConn
	dials           uint64          // numbers the connections that it opens, forwarded ones too
	heardFrom       map[uint64]bool // the members that have reached this incarnation
	lastHeard       time.Duration   // when one of its messages last reached another server
	refusesNextPeer bool

	downloads     int // how often it has begun to download a snapshot, since it was last caught up
	downloadBegan time.Duration
}

// peerConn is a connection to another server that only detects that server's death. Messages do not
// depend on it: they travel by Network.Post.
//
//	open --ends--> redialed at once --refused--> Node.PeerLost --pause--> redialed
//	                        '--accepted--> open
type peerConn struct {
	to         *Server
	id         uint64 // of the connection or the dial; 0 during a pause
	open       bool
	reportLoss bool // it has been open since the last PeerLost
}

const (
	peerRedialPause = 300 * time.Millisecond
	peerDialTimeout = time.Second
)

// LastHeard returns when a message of the server last reached another server.
func (s *Server) LastHeard() time.Duration { return s.lastHeard }

// Downloads returns how often the server has begun to download a snapshot. It is 0 once the server
// has caught up. A crash on either side, a lost message or a newer snapshot restarts a download.
func (s *Server) Downloads() int { return s.downloads }

// SuspectFalsely makes s take another server for dead: its connection breaks, and the next is refused.
func (s *Server) SuspectFalsely(other *Server) {
	for _, p := range s.peerConns {
		if p.to == other && p.open {
			other.refusesNextPeer = true
			s.cluster.Net.Reset(netsim.Dialler(s.id), p.id)
		}
	}
}

func (s *Server) dialPeers() {
	for _, other := range s.cluster.Servers {
		if other != s {
			p := &peerConn{to: other}
			s.peerConns = append(s.peerConns, p)
			s.dialPeer(p)
		}
	}
}

func (s *Server) dialPeer(p *peerConn) {
	s.dials++
	id := s.dials
	p.id, p.open = id, false
	s.cluster.Net.Line(s.id, id, p.to.id)
	s.After(peerDialTimeout, func() {
		if p.id == id && !p.open {
			s.cluster.Net.Close(netsim.Dialler(s.id), id)
			s.dialPeerLater(p)
		}
	})
}

func (s *Server) dialPeerLater(p *peerConn) {
	p.id = 0
	s.Later(peerRedialPause, func() { s.dialPeer(p) })
}

func (s *Server) peerConn(id uint64) *peerConn {
	return find(s.peerConns, func(p *peerConn) bool { return p.id == id })
}

// peerConnEnded handles a connection that has broken or was refused.
func (s *Server) peerConnEnded(now time.Duration, p *peerConn) {
	if p.open {
		s.dialPeer(p)
		return
	}
	if p.reportLoss {
		p.reportLoss = false
		s.cluster.Count("servers told of another's end")
		s.Replica.PeerLost(now, p.to.Member())
	}
	s.dialPeerLater(p)
}

func (s *Server) receivePeer(now time.Duration, member uint64, data []byte) {
	s.heardFrom[member] = true
	s.Hooks.PeerMessageArrived(member, data)
	s.Replica.ReceivePeer(now, member, data)
}

func (s *Server) sendPeer(f replica.PeerFrame) {
	c := s.cluster
	c.On.PeerMessageSent.Publish(observe.PeerMessage{Server: s, Data: f.Data})
	s.notePull(f.Data)
	to := s.recipient(f)
	if to == nil || to == s {
		return
	}
	lane := netsim.Control
	if f.Bulk {
		lane = netsim.Bulk
		s.recordProposals(entriesIn(f.Data))
	}
	frame := observe.PeerFrame(s.Member(), f.Data)
	if !c.drops(s.id, to.id, lane, len(frame)) {
		c.Net.Post(s.id, to.id, lane, frame)
	}
}

// recipient returns nil if the server cannot know where to send a message.
func (s *Server) recipient(f replica.PeerFrame) *Server {
	switch {
	case f.To == 0:
		return s.Hooks.JoinTarget()
	case f.Address == "" && !s.knowsAddress(f.To):
		s.cluster.Count("a message to a member whose address is not known")
		return nil
	}
	return find(s.cluster.Servers, func(other *Server) bool { return other.id == observe.ServerOf(f.To) })
}

// knowsAddress models the transport. In a cluster that grows, it learns addresses only from incoming
// connections and from the member table that this server has applied.
func (s *Server) knowsAddress(member uint64) bool {
	if !s.cluster.Config.Grows || s.heardFrom[member] {
		return true
	}
	listed := func(m *dlmv1.Member) bool { return m.GetId() == member && m.GetAddress() != "" }
	return slices.ContainsFunc(s.Table().Members().GetMembers(), listed)
}

// notePull counts the downloads that a server begins.
func (s *Server) notePull(data []byte) {
	const pullTag = 3<<3 | 2 // of PeerMessage.pull; it saves decoding all other messages
	if len(data) == 0 || data[0] != pullTag {
		return
	}
	m := &dlmv1.PeerMessage{}
	if m.UnmarshalVT(data) != nil || m.GetPull() == nil {
		return
	}
	pull := m.GetPull()
	if pull.GetFile() == 0 && pull.GetOffset() == 0 {
		if s.downloads == 0 {
			s.downloadBegan = s.cluster.Now()
		}
		s.downloads++
	}
	s.Hooks.Pulling(pull)
}

// restartWithDownload restarts a server that has stored another's snapshot.
func (s *Server) restartWithDownload() {
	const manyDownloads = 6
	c := s.cluster
	c.Count("started anew with the state of another server")
	if s.downloads >= manyDownloads {
		c.Count("a catching up that was broken off again and again has ended")
	}
	c.On.CaughtUp.Publish(observe.CatchUp{Server: s, Took: c.Now() - s.downloadBegan})
	s.downloads = 0
	s.Exit(Exit{})
	s.After(s.RNG.Between(time.Millisecond, 50*time.Millisecond), s.Start)
}

// find returns the first element that matches, or nil.
func find[T any](all []*T, matches func(*T) bool) *T {
	if i := slices.IndexFunc(all, matches); i >= 0 {
		return all[i]
	}
	return nil
}
