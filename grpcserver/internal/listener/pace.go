package listener

import (
	"crypto/tls"
	"io"
	"net"
	"runtime"
	"slices"
	"syscall"
	"time"

	"dlm/grpcserver/internal/gate"
	"dlm/internal/certs"
)

// A TLS handshake takes as much processor time as dozens of renewals, and Go's scheduler has no
// priorities. A crowd that connects would therefore delay the renewals of those who hold locks. So
// handshakes take turns on half of the processors. A turn covers only computation, never a read or
// a write, so a distant or silent client delays nobody.

// newHandshakeGate returns the gate at which a port's TLS handshakes take turns.
func newHandshakeGate() *gate.Gate { return gate.New(max(runtime.GOMAXPROCS(0)/2, 1)) }

// pacedConn carries one TLS handshake. From the ClientHello on, it has a turn whenever it is not in
// Read or Write.
type pacedConn struct {
	net.Conn
	gate  *gate.Gate
	begun bool         // the ClientHello has had its turn
	turn  *gate.Ticket // nil between turns
}

// begin waits for the first turn. It is the handshake's tls.Config.GetConfigForClient, which runs
// before any cryptography. Members go first, because a crowd must not keep them from a quorum.
func (p *pacedConn) begin(hello *tls.ClientHelloInfo) (*tls.Config, error) {
	priority := gate.Normal
	if slices.Contains(hello.SupportedProtos, certs.PeerHint) {
		priority = gate.Urgent
	}
	p.begun = true
	p.await(priority)
	// The time in the queue does not count, or a long queue would only begin handshakes that time out.
	_ = p.SetDeadline(time.Now().Add(ConnectTimeout))
	if hasHungUp(p.Conn) {
		return nil, io.EOF
	}
	return nil, nil
}

func (p *pacedConn) Read(b []byte) (int, error) {
	p.yield()
	n, err := p.Conn.Read(b)
	if p.begun && err == nil {
		p.await(gate.Urgent) // finish handshakes before beginning more
	}
	return n, err
}

func (p *pacedConn) Write(b []byte) (int, error) {
	p.yield()
	return p.Conn.Write(b)
}

// await needs no timeout, because no turn blocks.
func (p *pacedConn) await(priority gate.Priority) {
	p.yield()
	p.turn = p.gate.Enter(priority)
	<-p.turn.Admitted
}

// yield ends the current turn, if there is one.
func (p *pacedConn) yield() {
	if p.turn != nil {
		p.turn.Leave()
		p.turn = nil
	}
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
