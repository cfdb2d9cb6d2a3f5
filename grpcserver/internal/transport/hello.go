package transport

import (
	"bytes"
	"context"
	"errors"
	"io"
	"net"
	"syscall"

	dlmv1 "dlm/api/dlm/v1"
	"dlm/replica/admission"
)

// dial opens a peer connection and exchanges hellos. wanted is the member that should answer, or 0
// for a probe. named says that the endpoint is one of the addresses to join. connected is called
// when the handshake begins.
func (m *Mesh) dial(ctx context.Context, endpoint string, wanted uint64, named bool, connected func()) (*conn, error) {
	connect := m.connect
	if wanted != 0 {
		connect = m.connectPatiently
	}
	raw, err := connect(ctx, endpoint)
	if err != nil {
		return nil, err
	}
	connected()
	var c *conn
	err = handshake(ctx, raw, func(context.Context) error {
		// A probe greets anonymously, or a legacy server would note a clone's address as the member's.
		var self Identity
		if wanted != 0 {
			self = m.host.Identity()
		}
		stream, theirs, err := m.credentials.initiate(raw, PeerPreface, self)
		if err != nil {
			return err
		}
		e := admission.Encounter{Sent: m.host.Hello(), Peer: legacyHello(theirs.Identity), Dialed: true, Where: endpoint}
		e.Sent.Wanted, e.Sent.Named = wanted, named
		if theirs.otherCA && !admission.InCluster(e.Sent) {
			return errOtherCA // before the data directory is bound to a cluster that would refuse it
		}
		if theirs.sendsHello() {
			if err = writeHello(stream, e.Sent); err == nil {
				e.Peer, err = readHello(stream)
			}
		} else if wanted != 0 && theirs.Cluster != self.Cluster {
			readReplaced(stream, e.Peer)
		}
		if err != nil {
			return err
		}
		c = newConn(stream, raw, e.Peer, endpoint)
		return m.meet(e)
	})
	if HungUp(err) {
		err = errClosed
	}
	return c, err
}

// meet tells the host of an encounter, and remembers where a member was found.
func (m *Mesh) meet(e admission.Encounter) error {
	if err := m.host.Met(e); err != nil {
		return err
	}
	if e.Dialed && mayExchange(e.Sent, e.Peer) {
		m.withLink(e.Peer.GetMember(), func(l *link) { l.note(&l.found, e.Where) })
	}
	return nil
}

// mayExchange reports whether two servers are different running members of one cluster.
func mayExchange(a, b *dlmv1.PeerHello) bool {
	return admission.SameCluster(a, b) && a.GetMember() != b.GetMember() && a.GetPhase() == admission.Running && b.GetPhase() == admission.Running
}

// Accept serves a connection that began with PeerPreface, until it ends. established is called once
// the handshake is over and messages are about to flow, and may refuse the connection. The error is
// that of the handshake.
func (m *Mesh) Accept(in Incoming, established func() bool) error {
	defer in.Close()
	var c *conn
	var l *link
	err := handshake(m.ctx, in, func(ctx context.Context) error {
		theirs, err := m.credentials.respond(in, m.host.Identity())
		if err != nil {
			return err
		}
		e := admission.Encounter{Peer: legacyHello(theirs.Identity), Where: in.RemoteAddr().String()}
		if theirs.sendsHello() {
			if e.Peer, err = readHello(in); err != nil {
				return err
			}
		}
		if address := e.Peer.GetAddress(); address != "" {
			e.Where = address
		}
		e.Sent = m.host.Hello()
		// The hello goes out even if the encounter has fenced this server: the peer decides by it too.
		if m.meet(e) == nil && mayExchange(e.Sent, e.Peer) && (admission.Legacy(e.Peer) || e.Peer.GetWanted() == e.Sent.GetMember()) {
			if theirs.otherCA && !admission.AcceptsOtherCA(e.Sent, e.Peer.GetMember()) {
				return errOtherCA
			}
			c = newConn(in.Conn, in, e.Peer, "")
			l, err = m.claim(ctx, c)
			if e.Sent.Duplicate = errors.Is(err, errDuplicate); err != nil && !e.Sent.Duplicate {
				return err
			}
		}
		switch {
		case theirs.sendsHello():
			return errors.Join(err, writeHello(in, e.Sent))
		case admission.Replaces(e.Sent, e.Peer):
			return writeReplaced(in, e.Peer)
		}
		return err
	})
	if l == nil {
		return err
	}
	defer m.release(l, c)
	if err == nil && established() {
		_ = c.run(m.ctx, queues{}, func(data []byte) bool { return m.host.Deliver(l.member, data) })
	}
	return err
}

// HungUp reports whether the other side has ended a connection.
func HungUp(err error) bool {
	return errors.Is(err, io.EOF) || errors.Is(err, io.ErrUnexpectedEOF) || errors.Is(err, syscall.ECONNRESET) || errors.Is(err, syscall.EPIPE)
}

func writeHello(w io.Writer, h *dlmv1.PeerHello) error {
	data, err := h.MarshalVT()
	if err != nil {
		return err
	}
	var frame bytes.Buffer // one write, so one packet
	_ = writeFrame(&frame, data)
	_, err = frame.WriteTo(w)
	return err
}

func readHello(r io.Reader) (*dlmv1.PeerHello, error) {
	data, err := readFrame(r, maxHello)
	if err != nil {
		return nil, err
	}
	h := &dlmv1.PeerHello{}
	if err := h.UnmarshalVT(data); err != nil {
		return nil, err
	}
	if admission.Legacy(h) || admission.InCluster(h) && len(h.GetClusterId()) != len(Identity{}.Cluster) {
		return nil, errors.New("its hello is malformed")
	}
	return h, nil
}

// legacyHello stands in for the hello of a server that sends none.
func legacyHello(id Identity) *dlmv1.PeerHello {
	h := &dlmv1.PeerHello{Member: id.Member, Address: id.Address, Phase: admission.New}
	switch id.Cluster {
	case [16]byte{}:
	case BootstrappingCluster:
		h.Phase = admission.Bootstrapping
	default:
		h.ClusterId, h.Phase = id.Cluster[:], admission.Running
	}
	return h
}

// writeReplaced tells a legacy server that its cluster was replaced, and waits until it has read that.
func writeReplaced(c net.Conn, former *dlmv1.PeerHello) error {
	data, err := (&dlmv1.PeerMessage{Removed: &dlmv1.PeerRemoved{ClusterId: former.GetClusterId()}}).MarshalVT()
	if err == nil {
		err = writeFrame(c, data)
	}
	if err == nil {
		_, _ = io.Copy(io.Discard, c)
	}
	return err
}

// readReplaced adds to a legacy server's hello the cluster that it says it has replaced, if any.
func readReplaced(c net.Conn, h *dlmv1.PeerHello) {
	data, err := readFrame(c, maxHello)
	if m := new(dlmv1.PeerMessage); err == nil && m.UnmarshalVT(data) == nil && m.GetRemoved() != nil {
		h.Members = &dlmv1.Members{Former: []*dlmv1.Former{{ClusterId: m.GetRemoved().GetClusterId()}}}
	}
}
