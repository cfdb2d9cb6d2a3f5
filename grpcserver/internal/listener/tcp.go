package listener

import (
	"crypto/tls"
	"io"
	"net"
	"time"

	"dlm/wire"
)

// Keepalive: a peer that is gone without a word is noticed after about half a minute, and its streams end. Sessions do not hang on
// that: they end by their own deadlines.
const (
	PingAfter   = 20 * time.Second
	PingTimeout = 10 * time.Second
)

// finishWriting waits until the other side has closed the connection: one that is closed with something unread is reset, and the last
// word with it may be lost.
func FinishWriting(raw net.Conn) {
	if c, ok := raw.(*Conn); ok && c.secure != nil {
		_ = c.secure.CloseWrite()
	}
	if tcp := tcpOf(raw); tcp != nil && tcp.CloseWrite() == nil {
		_, _ = io.Copy(io.Discard, tcp)
	}
}

// tcpOf is the TCP connection below, nil if it is another one.
func tcpOf(c net.Conn) *net.TCPConn {
	if d, ok := c.(*Conn); ok {
		c = d.Conn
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

// noticeSilence has a connection end soon after the other side is gone without a word.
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
