package client

import (
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"net"
	"reflect"
	"slices"
	"strings"

	"google.golang.org/grpc/credentials"

	"dlm/internal/certs"
	"dlm/internal/reach"
	"dlm/wire"
)

// security holds the client's TLS settings and access token.
type security struct {
	tlsConfig func(host string) *tls.Config // called for each connection; nil disables TLS
	token     tokenSource
}

// WithTLS enables TLS, for servers that were started with --tls-cert. The arguments are paths of
// PEM files. ca holds the certificate authorities that verify the servers; if it is empty, the
// system's are used. cert and key are the client's certificate and private key, and may be empty.
//
// The client reloads the files when they change, so certificates can be rotated without losing
// sessions. While the new files are unreadable or expired, it keeps the previous ones.
//
// An address of the form https://HOST[:PORT] implies WithTLS("", "", ""), for all servers.
func WithTLS(ca, cert, key string) Option {
	return func(o *options) {
		o.choseTLS, o.hasCert, o.caFile = true, cert != "", ca
		store, err := certs.Open(certs.Files{CA: ca, Cert: cert, Key: key}, func(err error) {
			if err != nil {
				o.log.Warn("dlm: cannot reload the TLS certificates; still using the previous ones, and retrying",
					"error", err)
				return
			}
			o.log.Info("dlm: reloaded the TLS certificates")
		})
		if err != nil {
			o.err = cmp.Or(o.err, fmt.Errorf("client: %w: %w", ErrInvalid, err))
			return
		}
		o.security.tlsConfig = func(host string) *tls.Config { return store.Now().ClientConfig(host) }
	}
}

// WithTLSConfig is like [WithTLS] but takes a configuration instead of files. Each connection uses
// a copy of it, with ServerName filled in if that is empty. A nil config disables TLS.
func WithTLSConfig(config *tls.Config) Option {
	return func(o *options) {
		o.choseTLS, o.hasCert, o.caFile = true, false, ""
		if config == nil {
			o.security.tlsConfig = nil
			return
		}
		o.hasCert = len(config.Certificates) > 0 || config.GetClientCertificate != nil
		o.security.tlsConfig = func(host string) *tls.Config {
			c := config.Clone()
			c.ServerName = cmp.Or(c.ServerName, host)
			return c
		}
	}
}

// useHTTPS removes https:// from the addresses, and enables TLS if one had it. That applies to the
// whole cluster, because the addresses that the client learns from it have no scheme.
func (o *options) useHTTPS() error {
	for i, listed := range o.addrs {
		addr, https := reach.CutHTTPS(listed)
		if !https {
			continue
		}
		if addr == "" || strings.ContainsAny(addr, "/@?#") {
			return fmt.Errorf("client: server address %q: %w: it must be https://HOST:PORT, without a user or a path",
				listed, ErrInvalid)
		}
		o.addrs[i] = addr
		if o.security.tlsConfig == nil {
			o.security.tlsConfig = new(certs.Set).ClientConfig
		}
	}
	return nil
}

// encrypt performs the TLS handshake with host, if TLS is enabled. It closes raw after an error.
func (e security) encrypt(ctx context.Context, raw net.Conn, host string) (net.Conn, error) {
	if e.tlsConfig == nil {
		return raw, nil
	}
	secure := tls.Client(wire.NewUnder(raw, nil), e.tlsConfig(host))
	if err := secure.HandshakeContext(ctx); err != nil {
		_ = raw.Close()
		return nil, handshakeError(err)
	}
	return secure, nil
}

// permanentAlerts are the TLS alerts that another attempt would get too: handshake_failure,
// protocol_version and no_application_protocol.
var permanentAlerts = []uint64{40, 70, 120}

// isPermanentAlert reports whether the other side has sent one of permanentAlerts. It needs reflection,
// because crypto/tls does not export the type of an alert that it has received.
func isPermanentAlert(err *net.OpError) bool {
	alert := reflect.ValueOf(err.Err)
	return err.Op == "remote error" && alert.CanUint() && slices.Contains(permanentAlerts, alert.Uint())
}

// handshakeError explains a handshake failure that the server's or a proxy's configuration caused.
func handshakeError(err error) error {
	if errors.As(err, new(tls.RecordHeaderError)) {
		return errNotEncrypted
	}
	var alert *net.OpError
	if errors.As(err, &alert) && isPermanentAlert(alert) {
		return fmt.Errorf("%w (%w): if a proxy terminates TLS, it needs TLS 1.3 and HTTP/2, "+
			"and the address dns:///HOST:PORT", errHandshakeRefused, alert.Err)
	}
	return err
}

// reloadingCredentials are gRPC credentials that use the current certificates for each connection.
type reloadingCredentials struct {
	credentials.TransportCredentials
	security
}

func newReloadingCredentials(e security) credentials.TransportCredentials {
	return reloadingCredentials{credentials.NewTLS(&tls.Config{MinVersion: tls.VersionTLS13}), e}
}

func (c reloadingCredentials) Clone() credentials.TransportCredentials { return c }

func (c reloadingCredentials) ClientHandshake(
	ctx context.Context, authority string, raw net.Conn,
) (net.Conn, credentials.AuthInfo, error) {
	host, _, err := net.SplitHostPort(authority)
	if err != nil {
		host = authority
	}
	settings := c.tlsConfig(host)
	settings.NextProtos = nil // gRPC sets its own
	conn, info, err := credentials.NewTLS(settings).ClientHandshake(ctx, authority, raw)
	if err != nil {
		err = handshakeError(err)
	}
	return conn, info, err
}
