package client

import (
	"crypto/tls"
	"errors"
	"fmt"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"dlm/internal/reach"
)

// ErrUnauthenticated means that authentication failed with every server: a certificate or access
// token was rejected, or only one side uses TLS. The call fails immediately, because retrying would
// not help. The client still keeps trying to renew the sessions that it has.
var ErrUnauthenticated = errors.New("client: refused")

// errNotEncrypted means that the server responded without TLS.
var errNotEncrypted = errors.New("the server does not encrypt connections: start it with --tls-cert to enable TLS")

// errHandshakeRefused means that the server supports none of the client's TLS versions or protocols.
var errHandshakeRefused = errors.New("the server refused the TLS handshake")

// isAuthFailure reports whether a connection failed because of authentication or TLS settings, as
// opposed to a server restart or a network fault.
func isAuthFailure(err error) bool {
	switch {
	case err == nil:
		return false
	case status.Code(err) == codes.Unauthenticated:
		return true
	case errors.Is(err, errNotEncrypted), errors.Is(err, errHandshakeRefused):
		return true
	case errors.As(err, new(*tls.CertificateVerificationError)), errors.As(err, new(tls.AlertError)):
		return true
	}
	return isGRPCTLSFailure(err)
}

// authFailure is a connection that failed authentication.
type authFailure struct {
	conn uint64
	err  *ServerError
}

// trackAuthFailure records whether a connection ended with an authentication failure. A call fails once
// every server that was passed to Dial has rejected the client since the call began. Earlier rejections
// do not count, because the server may accept the client by now.
func (l *loop) trackAuthFailure(cn *conn, authFailed bool, why error, now time.Duration) {
	if cn.to.Server >= l.servers {
		return // the cluster advertised this server; it was not passed to Dial
	}
	if !authFailed {
		delete(l.authFailed, cn.to.Server)
		return
	}
	l.authFailed[cn.to.Server] = authFailure{cn.id, &ServerError{cn.to.Address, why}}
	if len(l.authFailed) < l.servers || l.mayBeServed() {
		return
	}
	first := cn.id
	var all error
	for server := range l.servers {
		first = min(first, l.authFailed[server].conn)
		all = reach.Join(all, l.authFailed[server].err)
	}
	why = fmt.Errorf("%w by %w", ErrUnauthenticated, all)
	for _, k := range l.calls {
		if k != nil && k.lastConn < first {
			k.authErr = why
			l.engine.Abandon(now, k.id)
		}
	}
}

// mayBeServed reports whether the client is connected to a server that is, or may be, the leader.
func (l *loop) mayBeServed() bool {
	for _, cn := range l.conns {
		if cn.up && !cn.standby {
			return true
		}
	}
	return false
}
