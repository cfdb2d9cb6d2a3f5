package grpcserver

import (
	"context"
	"net"

	"dlm/grpcserver/internal/listener"
)

// Network resolves names and opens connections, as [net.Resolver] and [net.Dialer] do. A dial error
// that wraps syscall.ECONNREFUSED tells the server that no process listens at the address.
type Network interface {
	LookupHost(ctx context.Context, host string) ([]string, error)
	DialContext(ctx context.Context, network, address string) (net.Conn, error)
}

// systemNetwork is the operating system's Network.
type systemNetwork struct{}

func (systemNetwork) LookupHost(ctx context.Context, host string) ([]string, error) {
	return net.DefaultResolver.LookupHost(ctx, host)
}

func (systemNetwork) DialContext(ctx context.Context, network, address string) (net.Conn, error) {
	c, err := new(net.Dialer).DialContext(ctx, network, address)
	if err == nil {
		listener.DetectSilence(c)
	}
	return c, err
}
