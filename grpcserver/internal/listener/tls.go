package listener

import (
	"crypto/tls"
	"errors"
	"log/slog"
	"net"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/credentials"
	"google.golang.org/grpc/status"

	"dlm/internal/certs"
	"dlm/wire"
)

// The door of a server with certificates judges each connection after its handshake. One that is refused hears why, in its own protocol;
// calls of gRPC's health service are answered all the same, so that whoever supervises the server needs no certificate. That says whether
// it serves or why not, and nothing else.

// keys are the server's certificates, and what it holds others against.
type Certificates struct{ *certs.Store }

var errPlain = status.Error(codes.Unauthenticated, "this server accepts only TLS connections: give the client a CA and a certificate (dlm --ca, --cert and --key)")

// recordHandshake begins every connection of TLS. None of our prefaces does, nor HTTP.
const recordHandshake = 0x16

// encrypt carries the handshake out of a connection that has begun with first, and notes who is at the other end, or why he is refused.
func (k *Certificates) encrypt(c *Conn, first []byte) error {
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

// carrier is the quickest connection that speaks for this one. Nothing may be read of the one below an encrypted one.
func carrier(raw net.Conn) net.Conn {
	if c, ok := raw.(*Conn); ok && c.secure != nil {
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

// OpenCertificates loads the files, and logs each later reload.
func OpenCertificates(files certs.Files, log *slog.Logger) (*Certificates, error) {
	store, err := certs.Open(files, func(err error) {
		if err != nil {
			log.Warn("cannot reload the TLS certificates; still using the previous ones", "error", err)
			return
		}
		log.Info("reloaded the TLS certificates")
	})
	if err != nil {
		return nil, err
	}
	return &Certificates{store}, nil
}
