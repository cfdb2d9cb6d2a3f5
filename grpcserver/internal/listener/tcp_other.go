//go:build !linux

package listener

import "net"

// boundUnacknowledged does nothing here, so the system's timeout for unacknowledged data applies.
func boundUnacknowledged(*net.TCPConn) {}

// BoundUnsent does nothing here, so the system's buffer size applies.
func BoundUnsent(net.Conn) {}

func kernelCount(*net.TCPConn) int64 { return 0 }
