package client

import (
	"crypto/tls"
	"errors"
	"fmt"
	"regexp"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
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
	return status.Code(err) == codes.Unavailable && grpcTLSFailure.MatchString(err.Error())
}

// grpcTLSFailure matches gRPC's text for a handshake that failed because of a certificate. The
// prefix is not enough: an interrupted handshake, as when a server loses leadership, has it too.
var grpcTLSFailure = regexp.MustCompile("authentication handshake failed: .*(tls: |x509: |the server does not encrypt)")

// trackAuthFailure records whether a connection ended with an authentication failure. A call fails
// once every listed server has rejected the client since the call began. Earlier rejections do not
// count, because the server may accept the client by now.
func (l *loop) trackAuthFailure(cn *conn, why error, now time.Duration) {
	if cn.to.Server >= l.servers {
		return // a learned server, not a listed one
	}
	if !isAuthFailure(why) {
		delete(l.authFailed, cn.to.Server)
		return
	}
	l.authFailed[cn.to.Server] = cn.id
	if len(l.authFailed) < l.servers || l.mayBeServed() {
		return
	}
	first := cn.id
	for _, id := range l.authFailed {
		first = min(first, id)
	}
	why = fmt.Errorf("%w by %s: %w", ErrUnauthenticated, cn.to.Address, why)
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
