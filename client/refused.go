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

// errNotEncrypted: the server answers, and not with TLS.
var errNotEncrypted = errors.New("the server does not encrypt connections: start it with --tls-cert to enable TLS")

// errHandshakeRefused: the server speaks TLS, but none of our versions or protocols.
var errHandshakeRefused = errors.New("the server refused the TLS handshake")

// isRefusal tells why a connection ended from what a server's restart or a broken network would look like.
func isRefusal(err error) bool {
	return err != nil && (status.Code(err) == codes.Unauthenticated || errors.Is(err, errNotEncrypted) || errors.Is(err, errHandshakeRefused) ||
		errors.As(err, new(*tls.CertificateVerificationError)) || errors.As(err, new(tls.AlertError)) ||
		status.Code(err) == codes.Unavailable && brokeTrust.MatchString(err.Error()))
}

// brokeTrust is what gRPC keeps of a handshake that failed because of a certificate. One that was cut off, as by a server that has ceased to
// lead, begins with the same words.
var brokeTrust = regexp.MustCompile("authentication handshake failed: .*(tls: |x509: |the server does not encrypt)")

// refusedBy takes note of how a connection to a server ended. A call ends when all servers have refused the client since it began: one
// that refused it before may have changed its mind.
func (l *loop) refusedBy(cn *conn, why error, now time.Duration) {
	if cn.to.Server >= l.servers {
		return // only the cluster has named it
	}
	if !isRefusal(why) {
		delete(l.refused, cn.to.Server)
		return
	}
	l.refused[cn.to.Server] = cn.id
	if len(l.refused) < l.servers || l.mayBeServed() {
		return
	}
	first := cn.id
	for _, id := range l.refused {
		first = min(first, id)
	}
	why = fmt.Errorf("%w by %s: %w", ErrUnauthenticated, cn.to.Address, why)
	for _, k := range l.calls {
		if k != nil && k.after < first {
			k.refused = why
			l.engine.Abandon(now, k.id)
		}
	}
}

// mayBeServed reports whether a connection stands on which a leader has answered, or may soon.
func (l *loop) mayBeServed() bool {
	for _, cn := range l.conns {
		if cn.up && !cn.standby {
			return true
		}
	}
	return false
}
