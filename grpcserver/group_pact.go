package grpcserver

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"net"
	"syscall"
	"time"

	"dlm/internal/certs"
	"dlm/wire"
)

// reach connects to another server and has both prove that they belong together. Encrypted, it needs a secret or the certificates; in the
// clear a secret, or a machine that both are on.
func (m member) reach(address, preface string, o Options) (c net.Conn, other member, err error) {
	ctx, cancel := context.WithTimeout(context.Background(), dialTimeout)
	defer cancel()
	raw, err := o.withDefaults().Network.DialContext(ctx, "tcp", address)
	if err != nil {
		return nil, other, err
	}
	defer func() {
		if err != nil {
			_ = raw.Close()
		}
	}()
	noticeSilence(raw)
	if o.keys == nil && len(o.PeerSecret) == 0 && !loopback(raw) {
		return nil, other, errNoSecret
	}
	_ = raw.SetDeadline(time.Now().Add(dialTimeout))
	c = raw
	p := pact{secret: o.PeerSecret}
	if o.keys != nil {
		set := o.keys.Now()
		secure := tls.Client(wire.NewUnder(raw, nil), set.MemberConfig())
		if err := secure.Handshake(); err != nil {
			return nil, other, fmt.Errorf("it does not encrypt as this server does: %w", err)
		}
		if err := p.bind(secure, set); err != nil {
			return nil, other, err
		}
		c = secure
	}
	other, err = m.call(c, preface, p)
	if errors.Is(err, io.EOF) || errors.Is(err, io.ErrUnexpectedEOF) {
		err = errors.New("it has closed the connection: its log says why")
	}
	if err != nil {
		return nil, other, err
	}
	return c, other, raw.SetDeadline(time.Time{})
}

// errUnprovenMember: rights would mean nothing if whoever can log in to this machine could join, and so read and change everything.
var errUnprovenMember = errors.New("the cluster has rights, and the other server has shown neither a certificate nor a secret: start both with --peer-secret FILE")

// meet is the other side of reach, behind the preface. Who is refused is told nothing; the log says why.
func (s *Server) meet(c *doorConn) (other member, err error) {
	self, isNew, err := s.greeter()
	if err != nil {
		return other, err
	}
	_ = c.SetDeadline(time.Now().Add(dialTimeout))
	p := pact{secret: s.opts.PeerSecret}
	switch {
	case c.secure != nil:
		err = p.bind(c.secure, s.opts.keys.Now())
	case s.opts.keys != nil:
		err = errors.New("it does not encrypt")
	case len(p.secret) == 0 && !loopback(c):
		err = errNoSecret
	case len(p.secret) == 0 && s.door.tokens() != nil:
		// The members that a group has already are known by numbers that anybody can learn. To refuse strangers would be to refuse them too.
		if s.group.seen.Load() == nil {
			err = errUnprovenMember
		} else {
			s.group.strangers.warn(s.opts.Logger, "whoever can log in to this machine can join the group and read and change everything, whatever the rights say: "+
				"restart one member after the other with --peer-secret FILE", "from", c.RemoteAddr().String())
		}
	}
	if err == nil {
		other, err = self.answer(c, p)
	}
	if err == nil && isNew {
		s.group.newcomer.called(other)
		return other, errNewcomer
	}
	if hungUp(err) {
		s.opts.Logger.Debug("a caller has hung up before the greetings were over", "from", c.RemoteAddr().String())
		return other, err
	}
	if err != nil {
		s.group.strangers.warn(s.opts.Logger, "another member was refused", "from", c.RemoteAddr().String(), "error", err)
	}
	return other, err
}

// hungUp says whether a connection was ended by the other side. It may have waited for too long, or has refused this server: then its own log says
// so.
func hungUp(err error) bool {
	return errors.Is(err, io.EOF) || errors.Is(err, io.ErrUnexpectedEOF) || errors.Is(err, syscall.ECONNRESET) || errors.Is(err, syscall.EPIPE)
}

// greeter is who this server is to others, once it knows that.
func (s *Server) greeter() (self member, isNew bool, err error) {
	select {
	case <-s.group.newcomer.entered:
		if self, isNew = s.group.newcomer.greets(); isNew {
			return self, true, nil
		}
	case <-s.ready:
	case <-s.stop:
	case <-s.cut:
	}
	select {
	case <-s.ready:
		return s.group.self, false, nil
	case <-s.stop:
	case <-s.cut:
	}
	return self, false, errStopping
}

// pact is what two members prove each other by.
type pact struct {
	secret  []byte
	channel []byte // names the encrypted connection, so that nobody can stand in its midst and pass proofs on
}

// bind makes the pact one about this connection. Where there is no secret the certificate is the proof.
func (p *pact) bind(c *tls.Conn, set *certs.Set) (err error) {
	state := c.ConnectionState()
	if len(p.secret) == 0 {
		if err := set.Member(state, time.Now()); err != nil {
			return err
		}
	}
	p.channel, err = state.ExportKeyingMaterial("EXPORTER-dlm-member", nil, 32)
	return err
}
