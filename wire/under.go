package wire

import (
	"io"
	"net"
)

// Under wraps the connection underneath a TLS connection. It reads and writes the socket directly,
// if there is one, as an unencrypted [Conn] does. A Conn built on the TLS connection finds that
// socket again, so that [Conn.Look] works with TLS too.
type Under struct {
	net.Conn
	first  []byte    // was read before, and is read again
	socket *socket   // nil if there is none
	from   io.Reader // socket or Conn
	to     io.Writer
}

// NewUnder wraps raw. The bytes in first have already been read from raw, and are returned by the
// first reads.
func NewUnder(raw net.Conn, first []byte) *Under {
	u := &Under{Conn: raw, first: first, from: raw, to: raw}
	if s := socketOf(raw); s != nil {
		u.socket, u.from, u.to = s, s, s
	}
	return u
}

func (u *Under) Read(b []byte) (int, error) {
	if len(u.first) > 0 {
		n := copy(b, u.first)
		u.first = u.first[n:]
		return n, nil
	}
	return u.from.Read(b)
}

func (u *Under) Write(b []byte) (int, error) { return u.to.Write(b) }

// socketBelow is the socket of an encrypted connection, such as one of crypto/tls, that was made over an Under.
func socketBelow(c net.Conn) *socket {
	over, ok := c.(interface{ NetConn() net.Conn })
	if !ok {
		return nil
	}
	u, ok := over.NetConn().(*Under)
	if !ok {
		return nil
	}
	return u.socket
}

// nothing is the error of a look in vain. It says of itself that it passes: who encrypts would take the connection for broken.
type nothing struct{}

func (nothing) Error() string   { return "wire: no data available" }
func (nothing) Timeout() bool   { return true }
func (nothing) Temporary() bool { return true }

var _ net.Error = nothing{}
