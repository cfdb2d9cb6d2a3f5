//go:build !linux

package ports

import "net"

// reserve only finds a free port, because SO_REUSEADDR has other meanings on these systems.
func reserve() (port int, err error) {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		return 0, err
	}
	return l.Addr().(*net.TCPAddr).Port, l.Close()
}
