package listener

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"slices"
	"sync/atomic"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/credentials"
	"google.golang.org/grpc/status"

	"dlm/internal/certs"
	"dlm/wire"
)

// A client's certificate is checked after the TLS handshake, so that a refused client learns the
// reason in its own protocol. gRPC health checks are answered regardless, so a supervisor needs no
// certificate.

// Certificates are the server's certificate and the CAs that it trusts. A nil *Certificates means
// no TLS.
type Certificates struct {
	*certs.Store
	shared atomic.Pointer[sharedConfig]
}

// sharedConfig is the TLS configuration for a set of certificates. Each connection retains its
// configuration, so sharing one saves memory.
type sharedConfig struct {
	set    *certs.Set
	config *tls.Config
}

func (k *Certificates) configFor(set *certs.Set) *tls.Config {
	shared := k.shared.Load()
	if shared == nil || shared.set != set {
		shared = &sharedConfig{set, set.ServerConfig()}
		shared.config.GetConfigForClient = awaitHandshake
		k.shared.Store(shared)
	}
	return shared.config
}

var errPlain = status.Error(codes.Unauthenticated, "this server accepts only TLS connections: give the client a CA and a certificate (dlm --ca, --cert and --key), or an https:// address if the system trusts the CA")

// recordHandshake is the first byte of a TLS connection, and of no other protocol on this port.
const recordHandshake = 0x16

// encrypt runs the TLS handshake of a connection whose first bytes are in first, and records the
// client's name or the reason to refuse it.
func (k *Certificates) encrypt(c *Conn, first []byte) error {
	if first[0] != recordHandshake {
		c.refused = errPlain
		return nil
	}
	set := k.Now()
	secure := tls.Server(wire.NewUnder(c.Conn, slices.Concat(first, c.unread)), k.configFor(set))
	c.unread = nil
	ctx := context.WithValue(context.Background(), connKey{}, c)
	if err := secure.HandshakeContext(ctx); err != nil { // its caller has set a deadline
		return err
	}
	c.secure = secure
	who, err := set.Client(secure.ConnectionState(), time.Now())
	if errors.Is(err, certs.ErrNone) {
		c.refused = errNoCertificate // an access token may stand in for it
	} else if err != nil {
		c.refused = status.Errorf(codes.Unauthenticated, "this server refuses the client: %v", err)
	}
	c.who = who
	return nil
}

// carrier returns the fastest net.Conn that carries the plaintext of raw.
func carrier(raw net.Conn) net.Conn {
	if c, ok := raw.(*Conn); ok && len(c.unread) > 0 {
		return c // the client has sent more without waiting for the hello
	}
	if kernelCount(tcpOf(raw)) == 0 {
		return raw // the kernel does not count the bytes, so Conn must
	}
	if c, ok := raw.(*Conn); ok && c.secure != nil {
		return c.secure
	}
	return tcpOf(raw) // wire is faster with a plain *net.TCPConn
}

// callerInfo is what a gRPC call knows about its connection.
type callerInfo struct {
	credentials.CommonAuthInfo
	who     string // as the certificate has it
	refused error  // applies to all calls except health checks; may be nil
	conn    *Conn
}

func (callerInfo) AuthType() string { return "dlm" }

func infoOf(c *Conn, refused error) callerInfo {
	level := credentials.NoSecurity
	if c.secure != nil {
		level = credentials.PrivacyAndIntegrity
	}
	return callerInfo{credentials.CommonAuthInfo{SecurityLevel: level}, c.who, refused, c}
}

// OpenCertificates loads the files, and logs what is wrong with them, now and at each reload.
//
// It refuses a certificate that was not issued for a server. An expired one is only logged: it can
// be replaced while the server runs, and with a peer secret the member still counts for the quorum.
func OpenCertificates(files certs.Files, peerSecret bool, log *slog.Logger) (*Certificates, error) {
	review := func(set *certs.Set) {
		if err := set.Usable(x509.ExtKeyUsageServerAuth, time.Now()); err != nil {
			log.Error("the TLS certificates are not usable, so new connections fail; replace their files, which are reloaded automatically", "error", err)
		}
		for _, warning := range set.Warnings(peerSecret, time.Now()) {
			log.Warn(warning)
		}
	}
	store, err := certs.OpenServer(files, func(set *certs.Set, err error) {
		if err != nil {
			log.Warn("cannot reload the TLS certificates; still using the previous ones, and retrying", "error", err)
			return
		}
		log.Info("reloaded the TLS certificates", "expires", certs.Expiry(set.Chain(time.Now())).UTC().Format(time.RFC3339))
		review(set)
	})
	if err != nil {
		return nil, err
	}
	if err := store.Now().Usable(x509.ExtKeyUsageServerAuth, time.Now()); errors.Is(err, certs.ErrUsage) {
		return nil, fmt.Errorf("%s: %w", files.Cert, err)
	}
	review(store.Now())
	return &Certificates{Store: store}, nil
}
