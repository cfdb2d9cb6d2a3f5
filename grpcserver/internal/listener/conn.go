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

// doorConn is a connection that has come through the door.
type Conn struct {
	net.Conn
	door   *Mux
	first  *bytes.Reader // what was read to know it; may be nil
	late   bool          // it came when there were enough
	member bool          // another member has proved itself on it; guarded by the door's mu
	secure *tls.Conn     // over Conn; nil: it is not encrypted

	who     string      // whose certificate the client has, "" if it has none
	refused error       // why nobody is served on it; may be nil
	exposed bool        // others may read what comes over it: no access token counts
	proven  atomic.Bool // one has counted

	client atomic.Bool                             // this server serves a client on it
	part   atomic.Pointer[context.CancelCauseFunc] // ends its requests of HTTP, and says why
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
	c.door.leave(c)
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

// relayed is the other side of greetIn, behind the preface: what the client has said. The connection is the client's from then on.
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
		c.who = string(who) // a member that does not encrypt has seen no client's certificate
	}
	if c.secure != nil && c.who == "" {
		c.refused = errNoCertificate
	}
	return first, c.SetDeadline(time.Now().Add(ConnectTimeout))
}
