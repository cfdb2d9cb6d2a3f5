package grpcserver

import (
	"context"
	"errors"
	"net"
	"time"

	dlmv1 "dlm/api/dlm/v1"
	"dlm/grpcserver/internal/listener"
	"dlm/grpcserver/internal/transport"
	"dlm/internal/memberid"
	"dlm/internal/testhook"
	"dlm/replica"
	"dlm/replica/admission"
	"dlm/wal"
)

// This file accepts other servers' connections, and implements startup.Host for the Server.

// Deliver implements transport.Host.
func (h startHost) Deliver(from uint64, data []byte) bool {
	return h.s.inbox.put(event{kind: eventPeer, conn: from, data: data, cost: int64(len(data))})
}

// PeerLost implements transport.Host.
func (h startHost) PeerLost(member uint64) { h.s.inbox.put(event{kind: eventPeerLost, conn: member}) }

// trusts reports whether a peer that has dialed this server may get its data directory fenced. A peer
// that had to show credentials may. Without credentials the peer is on this machine, and is trusted only
// if the cluster has no permissions, so that any local client may do everything anyway. Until the log is
// replayed, that is known only of an unused directory.
func (s *Server) trusts(self *admission.Hello) bool {
	if s.opts.credentials().Present() {
		return true
	}
	select {
	case <-s.ready:
		return s.mux.Tokens() == nil
	default:
		return !self.GetUsed()
	}
}

// errUnprovenMember refuses a peer without credentials. Permissions would be useless if any local user
// could join as a member.
var errUnprovenMember = errors.New("the cluster has permissions, and the other server has neither a certificate nor a secret: start both with --peer-secret FILE")

// servePeer serves another server's connection, after its preface.
func (s *Server) servePeer(c *listener.Conn) {
	listener.DetectSilence(c)
	_ = s.withPeer(c, func(in transport.Incoming) error {
		return s.starter.Mesh.Accept(in, func() bool { return s.mux.AdmitMember(c) })
	})
}

// withPeer runs a handshake once this server can answer one, and logs why it failed. The peer is not
// told.
func (s *Server) withPeer(c *listener.Conn, accept func(transport.Incoming) error) error {
	if err := s.awaitPresence(); err != nil {
		return err
	}
	_ = c.SetDeadline(time.Time{}) // the transport has its own limits
	from := c.RemoteAddr().String()
	err := s.checkUnproven(from)
	if err == nil {
		err = accept(transport.Incoming{Conn: c, TLS: c.TLS()})
	}
	if transport.HungUp(err) || errors.Is(err, net.ErrClosed) || errors.Is(err, context.Canceled) { // or this server stops
		s.opts.Logger.Debug("another server hung up during the handshake", "from", from)
	} else if err != nil {
		s.strangers.Warn(s.opts.Logger, "another member was refused", "from", from, "error", err)
	}
	return err
}

// checkUnproven refuses a peer without credentials if the cluster has permissions. A cluster that
// already has other members only warns, because it cannot tell those members from an intruder.
func (s *Server) checkUnproven(from string) error {
	switch {
	case s.opts.credentials().Present() || s.mux.Tokens() == nil:
		return nil
	case s.router.View() == nil:
		return errUnprovenMember
	}
	s.strangers.Warn(s.opts.Logger, "any user of this machine can join the cluster and bypass the permissions: "+
		"restart the members one at a time with --peer-secret FILE", "from", from)
	return nil
}

// awaitPresence waits until the server knows what its directory holds. A running server also has to
// know the permissions, which are in its log.
func (s *Server) awaitPresence() error {
	for _, known := range []<-chan struct{}{s.starter.Announced(), s.ready} {
		select {
		case <-known:
		case <-s.stop:
			return errStopping
		case <-s.cut:
			return errStopping
		}
		if s.starter.Phase() != admission.Running {
			break
		}
	}
	return nil
}

// startHost is the server as package startup sees it.
type startHost struct{ s *Server }

// Trusts implements startup.Host.
func (h startHost) Trusts(self *admission.Hello) bool { return h.s.trusts(self) }

func (s *Server) wallMillis() int64 { return s.opts.Date().UnixMilli() }

// NewNode implements startup.Host.
func (h startHost) NewNode(held *wal.Recovered, start uint32) (*replica.Node, error) {
	s, o := h.s, h.s.opts
	self := &dlmv1.Member{Id: held.Identity.MemberID, Name: o.Name, Address: advertised(o.Advertise, o.Listener)}
	var join *dlmv1.Member
	if len(o.Join) > 0 || held.Snapshot.Index == 0 {
		join = self
	}
	limit, err := o.versionLimit()
	if err != nil {
		return nil, err
	}
	operator, err := o.TLS.operator()
	if err != nil {
		return nil, err
	}
	return replica.Start(replica.Config{
		Self: self, Join: join, StartChance: start,
		MemberID:      self.GetId(),
		Version:       o.Version,
		VersionLimit:  limit,
		Operator:      operator,
		InflightBytes: testhook.InflightBytes(o.Dir),
		SnapshotBytes: o.SnapshotBytes,
		ReserveBytes:  o.ReserveBytes, LogReserveBytes: uint64(o.SegmentBytes) / 4,
		MaxPendingBytes: 3 * o.budgetBytes, // so the node accepts what the memory budgets have let in
		WallMillis:      s.wallMillis,
		ObserveRollback: func(err error) { o.Logger.Warn("possible rollback", "error", err) },

		Observe: s.observe, ObserveDispute: s.warnDispute, ObserveRepair: s.logRepair, ObserveDiskMove: s.tellMove,
		ObserveDemotion: s.logDemotion, ObserveJoin: s.auditJoin,
		ObserveRejection: func(source uint64, why error) {
			o.Logger.Warn("rejected a download", "source", memberid.Format(source), "error", why)
		},
	}, held, o.Clock())
}
