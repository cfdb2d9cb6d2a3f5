package grpcserver

import (
	"errors"
	"fmt"
	"time"

	"dlm/grpcserver/internal/transport"
	"dlm/replica/admission"
)

// meshHost connects the mesh with the node and with the admission decisions.
type meshHost struct {
	*presence
	inbox    *inbox
	newcomer *newcomer
	// trusts reports whether a peer that has dialed this server is authenticated well enough to fence it.
	trusts func(self *admission.Hello) bool
	warn   func(text string, args ...any)
}

// Deliver implements transport.Host.
func (h meshHost) Deliver(from uint64, data []byte) bool {
	return h.inbox.put(event{kind: eventPeer, conn: from, data: data, cost: int64(len(data))})
}

// PeerLost implements transport.Host.
func (h meshHost) PeerLost(member uint64) { h.inbox.put(event{kind: eventPeerLost, conn: member}) }

// Met implements transport.Host.
func (h meshHost) Met(e admission.Encounter) error {
	self, peer := h.Hello(), e.Peer
	if self.GetProcess() != e.Sent.GetProcess() {
		return errors.New("this server has changed its data directory")
	}
	if !e.Dialed && !admission.InCluster(self) && peer.GetPhase() == admission.Running {
		h.newcomer.dialedBy(peer)
	}
	if f := admission.Judge(self, e); f != nil && (e.Dialed || h.trusts(self)) {
		h.setFence(self.GetProcess(), f)
		return f
	}
	switch {
	case !admission.InCluster(self) || peer.GetPhase() != admission.Running || peer.GetProcess() == self.GetProcess():
	case admission.Replaces(self, peer):
		h.warn("a member of the former cluster is running: stop it, or let it join with an empty data directory",
			"member", memberName(peer.GetMember()), "address", e.Where)
	case !admission.SameCluster(self, peer):
		h.warn("a server of another cluster shares an address with this cluster: if clients reach both, locks are granted twice",
			"address", e.Where, "cluster", fmt.Sprintf("%x", peer.GetClusterId()), "voters", len(peer.GetVoters()))
	case peer.GetMember() == self.GetMember():
		h.warn("another process runs on a copy of this server's data directory", "address", e.Where)
	}
	return nil
}

// memberName is a member ID as 'dlm members' prints it.
func memberName(id uint64) string { return fmt.Sprintf("%016x", id) }

// trusts accepts a peer without credentials, which must be on this machine, only while any local
// client may do everything anyway. Before the log is replayed, only an unused directory is known to
// have no rights.
func (s *Server) trusts(self *admission.Hello) bool {
	if s.opts.credentials().Present() {
		return true
	}
	select {
	case <-s.ready:
		return s.door.tokens() == nil
	default:
		return !self.GetUsed()
	}
}

// errUnprovenMember: rights would mean nothing if every local user could join as a member.
var errUnprovenMember = errors.New("the cluster has permissions, and the other server has neither a certificate nor a secret: start both with --peer-secret FILE")

// servePeer serves another server's connection, after its preface.
func (s *Server) servePeer(c *doorConn) {
	noticeSilence(c)
	defer s.group.newcomer.handshaking()()
	_ = s.withPeer(c, func(in transport.Incoming) error {
		return s.group.mesh.Accept(in, func() bool { return s.door.admitMember(c) })
	})
}

// withPeer runs a handshake once this server can answer one, and logs why it failed. The peer is not
// told.
func (s *Server) withPeer(c *doorConn, accept func(transport.Incoming) error) error {
	if err := s.awaitPresence(); err != nil {
		return err
	}
	_ = c.SetDeadline(time.Time{}) // the transport has its own limits
	from := c.RemoteAddr().String()
	err := s.checkUnproven(from)
	if err == nil {
		err = accept(transport.Incoming{Conn: c, TLS: c.secure})
	}
	if transport.HungUp(err) {
		s.opts.Logger.Debug("another server hung up during the handshake", "from", from)
	} else if err != nil {
		s.group.strangers.warn(s.opts.Logger, "another member was refused", "from", from, "error", err)
	}
	return err
}

// checkUnproven refuses a peer without credentials if the cluster has rights. A cluster that already
// has other members only warns, because it cannot tell them from an intruder.
func (s *Server) checkUnproven(from string) error {
	switch {
	case s.opts.credentials().Present() || s.door.tokens() == nil:
		return nil
	case s.group.seen.Load() == nil:
		return errUnprovenMember
	}
	s.group.strangers.warn(s.opts.Logger, "any user of this machine can join the cluster and bypass the permissions: "+
		"restart the members one at a time with --peer-secret FILE", "from", from)
	return nil
}

// awaitPresence waits until the server knows what its directory holds. A running server also has to
// know the rights, which are in its log.
func (s *Server) awaitPresence() error {
	for _, known := range []<-chan struct{}{s.group.presence.known, s.ready} {
		select {
		case <-known:
		case <-s.stop:
			return errStopping
		case <-s.cut:
			return errStopping
		}
		if s.group.presence.current() != admission.Running {
			break
		}
	}
	return nil
}
