//go:build !linux

package listener

import "net"

// boundUnacknowledged leaves it to the system how long sent data may go without the peer's acknowledgement.
func boundUnacknowledged(*net.TCPConn) {}

// BoundUnsent leaves it to the system how much it buffers.
func BoundUnsent(net.Conn) {}

func kernelCount(*net.TCPConn) int64 { return 0 }
