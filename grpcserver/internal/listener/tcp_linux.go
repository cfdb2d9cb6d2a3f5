package listener

import (
	"net"
	"time"

	"golang.org/x/sys/unix"
)

// boundUnacknowledged limits how long sent data may remain unacknowledged. TCP sends no keep-alive
// probes while such data is outstanding.
func boundUnacknowledged(tcp *net.TCPConn) {
	most := int((PingAfter + PingTimeout) / time.Millisecond)
	control(tcp, func(fd int) { _ = unix.SetsockoptInt(fd, unix.IPPROTO_TCP, unix.TCP_USER_TIMEOUT, most) })
}

// BoundUnsent keeps the kernel from buffering much more than it can send. The leader sees a forwarded
// client's progress only as the follower's reads, which would otherwise come in rare bursts.
func BoundUnsent(c net.Conn) {
	const most = 128 << 10
	control(tcpOf(c), func(fd int) { _ = unix.SetsockoptInt(fd, unix.IPPROTO_TCP, unix.TCP_NOTSENT_LOWAT, most) })
}

// kernelCount returns the bytes that a connection has received, plus the sent bytes that its peer has
// acknowledged, or 0 if that is not known.
func kernelCount(tcp *net.TCPConn) (bytes int64) {
	control(tcp, func(fd int) {
		if info, err := unix.GetsockoptTCPInfo(fd, unix.IPPROTO_TCP, unix.TCP_INFO); err == nil {
			bytes = int64(info.Bytes_received + info.Bytes_acked)
		}
	})
	return bytes
}

// control calls f with the socket, unless tcp is nil or closed.
func control(tcp *net.TCPConn, f func(fd int)) {
	if tcp == nil {
		return
	}
	if raw, err := tcp.SyscallConn(); err == nil {
		_ = raw.Control(func(fd uintptr) { f(int(fd)) })
	}
}
