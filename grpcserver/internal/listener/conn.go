package listener

import (
	"bytes"
	"context"
	"crypto/tls"
	"encoding/binary"
	"io"
	"net"
	"sync/atomic"
	"time"

	"dlm/wire"
)

// Conn is an accepted connection. It reads and writes plaintext.
type Conn struct {
	net.Conn
	mux      *Mux
	first    *bytes.Reader // bytes that classification has consumed; may be nil
	overflow bool          // it has an overflow slot
	member   bool          // a member has authenticated on it; guarded by mux.mu
	secure   *tls.Conn     // nil without TLS

	who     string      // the authenticated client; empty if there is none
	refused error       // why its requests are refused; may be nil
	exposed bool        // others may read its traffic, so access tokens are refused
	proven  atomic.Bool // a valid access token has arrived on it

	client atomic.Bool                             // this server serves a client on it
	cancel atomic.Pointer[context.CancelCauseFunc] // cancels its HTTP requests
}

func (c *Conn) Read(b []byte) (int, error) {
	if c.first != nil && c.first.Len() > 0 {
		return c.first.Read(b)
	}
	if c.secure != nil {
		return c.secure.Read(b)
	}
	return c.Conn.Read(b)
}

func (c *Conn) Write(b []byte) (int, error) {
	if c.secure != nil {
		return c.secure.Write(b)
	}
	return c.Conn.Write(b)
}

func (c *Conn) Close() error {
	c.mux.leave(c)
	return c.Conn.Close()
}

// TLS returns the connection's TLS session, or nil.
func (c *Conn) TLS() *tls.Conn { return c.secure }

// ForwardHeader is what a follower sends to the leader ahead of this client's bytes:
//
//	exposed(1) name(2+n) first(8)
//
// exposed says that others can read what the client sends, name is the one in its certificate, and first
// is what it has sent so far.
func (c *Conn) ForwardHeader(first []byte) []byte {
	header := []byte{0}
	if c.exposed {
		header[0] = 1
	}
	header = binary.LittleEndian.AppendUint16(header, uint16(len(c.who)))
	return append(append(header, c.who...), first...)
}

// readForwardHeader reads a ForwardHeader and returns the client's first bytes. From then on the
// connection represents that client.
func (c *Conn) readForwardHeader() (first []byte, err error) {
	_ = c.SetDeadline(time.Now().Add(ConnectTimeout))
	var head [3]byte
	if _, err := io.ReadFull(c, head[:]); err != nil {
		return nil, err
	}
	c.exposed = head[0] != 0
	who, first := make([]byte, binary.LittleEndian.Uint16(head[1:])), make([]byte, len(wire.Preface))
	if _, err := io.ReadFull(c, who); err != nil {
		return nil, err
	}
	if _, err := io.ReadFull(c, first); err != nil {
		return nil, err
	}
	c.refused = nil // the certificate at the other end was the member's
	if c.who = ""; c.secure != nil {
		c.who = string(who) // without TLS the follower has seen no certificate
	}
	if c.secure != nil && c.who == "" {
		c.refused = errNoCertificate
	}
	return first, c.SetDeadline(time.Now().Add(ConnectTimeout))
}
