package listener

import (
	"crypto/tls"
	"io"
	"net"
	"time"

	"dlm/wire"
)

// With these keep-alive settings, a peer that vanishes is noticed after about 30 s, and its streams
// end. Sessions do not depend on that: they expire by their own deadlines.
const (
	PingAfter   = 20 * time.Second
	PingTimeout = 10 * time.Second
)

// FinishWriting closes the sending half of a connection, and waits until the other side closes the
// connection. Closing it with unread data would send a reset, which can destroy the final message.
func FinishWriting(raw net.Conn) {
	if c, ok := raw.(*Conn); ok && c.secure != nil {
		_ = c.secure.CloseWrite()
	}
	if tcp := tcpOf(raw); tcp != nil && tcp.CloseWrite() == nil {
		_, _ = io.Copy(io.Discard, tcp)
	}
}

// tcpOf returns the underlying TCP connection, or nil.
func tcpOf(c net.Conn) *net.TCPConn {
	if m, ok := c.(*Conn); ok {
		c = m.Conn
	}
	if secure, ok := c.(*tls.Conn); ok {
		c = secure.NetConn()
	}
	if under, ok := c.(*wire.Under); ok {
		c = under.Conn
	}
	tcp, _ := c.(*net.TCPConn)
	return tcp
}

// DetectSilence makes a TCP connection fail soon after its peer vanishes.
func DetectSilence(c net.Conn) {
	if tcp := tcpOf(c); tcp != nil {
		keepAlive(tcp)
		boundUnacknowledged(tcp)
	}
}

// keepAlive turns the kernel's keep-alives on.
func keepAlive(tcp *net.TCPConn) {
	const probes = 5
	_ = tcp.SetKeepAliveConfig(net.KeepAliveConfig{Enable: true, Idle: PingAfter, Interval: PingTimeout / probes, Count: probes})
}
