package ports

import (
	"context"
	"net"
	"slices"
	"syscall"
)

// Confined is a grpcserver.Network that reaches only the listed addresses. It is for servers whose
// data names addresses that the test has not reserved. Another test's server may listen there, and
// a sole voter fences itself when a cluster lists its address.
type Confined []string

// LookupHost uses the system's resolver.
func (Confined) LookupHost(ctx context.Context, host string) ([]string, error) {
	return net.DefaultResolver.LookupHost(ctx, host)
}

// DialContext refuses an address that is not listed, as if nothing listened there.
func (c Confined) DialContext(ctx context.Context, network, address string) (net.Conn, error) {
	if !slices.Contains(c, address) {
		return nil, &net.OpError{Op: "dial", Net: network, Err: syscall.ECONNREFUSED}
	}
	return new(net.Dialer).DialContext(ctx, network, address)
}
