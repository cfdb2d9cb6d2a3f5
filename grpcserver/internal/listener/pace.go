package listener

import (
	"crypto/tls"
	"io"
	"net"
	"slices"
	"syscall"
	"time"

	"dlm/internal/certs"
)

// Members go first, then connected clients, then new connections. A connection is accepted and its first
// bytes are read without delay, because only those tell a member from a client. A client's connection
// then waits until the pacer (package pace) lets it in, before any cryptography.

// acceptsAtOnce is how many connections are accepted before other goroutines get to run.
const acceptsAtOnce = 8

// fewConns is a number of connections that cannot make each other wait for long.
const fewConns = 64

// Delay returns how long requests have lately waited to be read. It is 0 with few connections: a delay
// then has another cause, such as a paused process, and refusing clients would not help.
func (m *Mux) Delay() time.Duration {
	m.mu.Lock()
	open := len(m.conns)
	m.mu.Unlock()
	if open < fewConns {
		return 0
	}
	return m.pacer.Delay()
}

// awaitTurn blocks until a client's connection may be set up, and fails if the client has left.
func (c *Conn) awaitTurn() error {
	if c.overflow {
		return nil // it is about to be refused or evicted
	}
	c.mux.pacer.Await()
	// Restart the timeout after the wait. Otherwise a long queue would only begin handshakes that time
	// out.
	_ = c.SetDeadline(time.Now().Add(ConnectTimeout))
	if hasHungUp(c.Conn) {
		return io.EOF
	}
	return nil
}

// awaitHandshake makes a client wait for the pacer before its TLS handshake, but lets a member pass. It
// is installed as tls.Config.GetConfigForClient.
func awaitHandshake(hello *tls.ClientHelloInfo) (*tls.Config, error) {
	if slices.Contains(hello.SupportedProtos, certs.PeerHint) {
		return nil, nil
	}
	c := hello.Context().Value(connKey{}).(*Conn)
	return nil, c.awaitTurn()
}

// hasHungUp reports whether a read is known to fail: either side has closed the socket. It
// neither blocks nor consumes data.
func hasHungUp(c net.Conn) (gone bool) {
	socket, ok := c.(syscall.Conn)
	if !ok {
		return false
	}
	raw, err := socket.SyscallConn()
	if err == nil {
		err = raw.Read(func(fd uintptr) bool {
			gone = peekEnded(fd)
			return true
		})
	}
	return gone || err != nil
}
