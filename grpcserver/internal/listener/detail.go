package listener

import (
	"context"
	"net"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/metadata"
	grpcpeer "google.golang.org/grpc/peer"
	"google.golang.org/grpc/status"

	"dlm/core"
)

// The reason why a server does not serve may name other members and their addresses. Only callers on
// the same machine, and those with a valid certificate or access token, are told that reason.

// ErrNoDetail is the error for all other callers.
var ErrNoDetail = status.Error(codes.Unavailable,
	"the server is not ready; it tells the reason only to its own machine and to authenticated clients")

// OneMachine reports whether both ends of a connection are on this machine.
func OneMachine(c net.Conn) bool {
	here, _ := c.LocalAddr().(*net.TCPAddr)
	there, ok := c.RemoteAddr().(*net.TCPAddr)
	return !ok || there.IP.IsLoopback() || here != nil && here.IP.Equal(there.IP)
}

// GetsDetail reports whether the client is on this machine or has a valid certificate.
func (c *Conn) GetsDetail() bool {
	local := !c.forwarded && OneMachine(c)
	return c.certified() || local
}

func (c *Conn) certified() bool { return c.who != "" && c.refused == nil }

// getsDetailWith reports whether the client is on this machine, has a valid certificate, or has sent a
// valid access token or JWT. It uses the permissions that this member has applied, because there may be
// no leader to ask.
func (c *Conn) getsDetailWith(token string) bool {
	switch {
	case c.GetsDetail():
		return true
	case c.exposed:
		return false
	case c.forVerifier(token):
		_, err := c.proveJWT(context.Background(), token)
		return err == nil
	}
	tokens := c.mux.Tokens()
	return tokens.Active(token) && !tokens.Expired(token, core.PlausibleMillis(c.mux.config.Date().UnixMilli()))
}

// GetsDetail reports whether the caller of a gRPC call is on this machine or authenticated.
func GetsDetail(ctx context.Context) bool {
	p, ok := grpcpeer.FromContext(ctx)
	if !ok {
		return false
	}
	info, ok := p.AuthInfo.(callerInfo)
	if !ok {
		return false
	}
	for _, header := range metadata.ValueFromIncomingContext(ctx, "authorization") {
		if token, shown := info.conn.tokenOf(header); shown {
			return info.conn.getsDetailWith(token)
		}
	}
	return info.conn.GetsDetail()
}
