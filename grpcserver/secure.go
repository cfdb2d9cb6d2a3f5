package grpcserver

import (
	"crypto/tls"
	"errors"
	"fmt"
	"net"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/credentials"
	"google.golang.org/grpc/status"

	"dlm/internal/certs"
	"dlm/wire"
)

// TLS names the PEM files with which a server encrypts connections and authenticates the other
// side. The files are reloaded when they change, which does not affect existing connections.
type TLS struct {
	// Cert holds the server's certificate followed by any intermediates. Key holds its private key.
	Cert, Key string
	// ClientCA holds the CA certificates that client certificates are verified against.
	ClientCA string
}

// The door of a server with certificates judges each connection after its handshake. One that is refused hears why, in its own protocol;
// calls of gRPC's health service are answered all the same, so that whoever supervises the server needs no certificate. That says whether
// it serves or why not, and nothing else.

// keys are the server's certificates, and what it holds others against.
type keys struct{ *certs.Store }

// openKeys returns nil if there shall be no encryption.
func openKeys(o Options) (*keys, error) {
	if o.TLS == nil {
		return nil, nil
	}
	if o.TLS.Cert == "" || o.TLS.Key == "" || o.TLS.ClientCA == "" {
		return nil, fmt.Errorf("%w: TLS requires a certificate, a private key and a client CA; without a client CA, anyone could connect", ErrOptions)
	}
	store, err := certs.Open(certs.Files{CA: o.TLS.ClientCA, Cert: o.TLS.Cert, Key: o.TLS.Key}, func(err error) {
		if err != nil {
			o.Logger.Warn("cannot reload the TLS certificates; still using the previous ones", "error", err)
			return
		}
		o.Logger.Info("reloaded the TLS certificates")
	})
	if err != nil {
		return nil, fmt.Errorf("%w: %w", ErrOptions, err)
	}
	return &keys{store}, nil
}

var errPlain = status.Error(codes.Unauthenticated, "this server accepts only TLS connections: give the client a CA and a certificate (dlm --ca, --cert and --key)")

// recordHandshake begins every connection of TLS. None of our prefaces does, nor HTTP.
const recordHandshake = 0x16

// encrypt carries the handshake out of a connection that has begun with first, and notes who is at the other end, or why he is refused.
func (k *keys) encrypt(c *doorConn, first []byte) error {
	if first[0] != recordHandshake {
		c.refused = errPlain
		return nil
	}
	set := k.Now()
	secure := tls.Server(wire.NewUnder(c.Conn, first), set.ServerConfig())
	if err := secure.Handshake(); err != nil { // its caller has set a deadline
		return err
	}
	c.secure = secure
	who, err := set.Client(secure.ConnectionState(), time.Now())
	if errors.Is(err, certs.ErrNone) {
		c.refused = errNoCertificate // a token may stand in for it
	} else if err != nil {
		c.refused = status.Errorf(codes.Unauthenticated, "this server refuses the client: %v", err)
	}
	c.who = who
	return nil
}

// whoIs names who has connected.
func whoIs(raw net.Conn) string {
	if c, ok := raw.(*doorConn); ok {
		return c.who
	}
	return ""
}

// carrier is the quickest connection that speaks for this one. Nothing may be read of the one below an encrypted one.
func carrier(raw net.Conn) net.Conn {
	if c, ok := raw.(*doorConn); ok && c.secure != nil {
		return c.secure
	}
	if tcp := tcpOf(raw); tcp != nil {
		return tcp // wire is faster with a connection that it knows
	}
	return raw
}

// callerInfo is what gRPC's calls can learn of their connection.
type callerInfo struct {
	credentials.CommonAuthInfo
	who     string // as the certificate has it
	refused error  // for all calls but those about health; may be nil
	conn    *doorConn
}

func (callerInfo) AuthType() string { return "dlm" }

func infoOf(c *doorConn, refused error) callerInfo {
	level := credentials.NoSecurity
	if c.secure != nil {
		level = credentials.PrivacyAndIntegrity
	}
	return callerInfo{credentials.CommonAuthInfo{SecurityLevel: level}, c.who, refused, c}
}

// warnOfNetwork says what a server risks that others can reach, and that asks nobody who he is.
func (s *Server) warnOfNetwork() {
	if s.opts.keys != nil || s.opts.Listener == nil {
		return
	}
	if at, ok := s.opts.Listener.Addr().(*net.TCPAddr); ok && !at.IP.IsLoopback() {
		s.opts.Logger.Warn("TLS is off, so traffic is not encrypted and anyone who can reach this address can acquire, revoke and read everything: "+
			"create certificates with 'dlm certs ca' and 'dlm certs issue server --host HOST', and start the server with --tls-cert, --tls-key and --tls-client-ca",
			"address", at.String())
	}
}
