//go:build !linux

package wire

import "net"

// socket has an implementation only on Linux, where its gain was measured.
type socket struct{ net.Conn }

func socketOf(net.Conn) *socket { return nil }

func (*socket) writeNow([]byte) int { return 0 }
