package certs

import (
	"cmp"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"strings"
	"time"
	"unicode"
	"unicode/utf8"
)

// protocol names bare connections in the handshake: so nobody can lead a client of one protocol to a server of another that has the same
// certificate.
const protocol = "dlm"

// PeerHint is offered as a further protocol by a member that opens a link to another, and is never
// chosen. It proves nothing: it only lets the handshake go ahead of those of clients.
const PeerHint = "dlm-peer"

// protocols are all that a server speaks, the first that a client knows too is taken. Who speaks HTTP/1 may speak HTTP/2 as well, which here
// is gRPC's alone.
var protocols = []string{protocol, "http/1.1", "h2"}

// base is what all of our connections have in common. Session tickets are left out: connections live long, and who comes again with a
// ticket would be judged by the certificate of the last time. Records are large from the start, because each is a system call.
func base() *tls.Config {
	return &tls.Config{MinVersion: tls.VersionTLS13, SessionTicketsDisabled: true, DynamicRecordSizingDisabled: true}
}

// ServerConfig takes every certificate, and none: Client judges it afterwards, and whoever is refused is told why in words, for which the
// handshake has no room.
func (s *Set) ServerConfig() *tls.Config {
	c := base()
	c.Certificates = []tls.Certificate{*s.Own}
	c.ClientAuth = tls.RequestClientCert
	c.NextProtos = protocols
	return c
}

// ClientConfig is for a connection to a server that has a certificate for host. For a bare connection.
func (s *Set) ClientConfig(host string) *tls.Config {
	c := base()
	c.RootCAs, c.ServerName = s.Roots, host
	c.NextProtos = []string{protocol}
	c.GetClientCertificate = s.present
	return c
}

// present shows our certificate whatever the server's authorities are: if it is the wrong one the server can say so.
func (s *Set) present(*tls.CertificateRequestInfo) (*tls.Certificate, error) {
	if s.Own == nil {
		return &tls.Certificate{}, nil
	}
	return s.Own, nil
}

// MemberConfig is for a connection to another member. Nothing is judged in its handshake: who calls has to ask Member, or has another proof.
func (s *Set) MemberConfig() *tls.Config {
	c := s.ClientConfig("")
	c.InsecureSkipVerify = true
	return c
}

// Errors of Client and Member, beside those about one certificate.
var (
	ErrNone = errors.New("the client presented no certificate")
	errName = errors.New("the certificate has no identity: it needs a common name or a URI subject alternative name")
)

// Client says whose certificate is at the other end of a connection. The error is for who has it.
func (s *Set) Client(state tls.ConnectionState, now time.Time) (name string, err error) {
	return s.judge(state, now, x509.ExtKeyUsageClientAuth)
}

// Member returns nil if the other end has proved to be a member: its certificate is of the same authority and has the same name as ours.
func (s *Set) Member(state tls.ConnectionState, now time.Time) error {
	name, err := s.judge(state, now, x509.ExtKeyUsageServerAuth)
	if err != nil {
		return err
	}
	if own := NameOf(s.Own.Leaf); name != own {
		return fmt.Errorf("the peer's certificate is for %q, but this member's is for %q; all members must use the same name", name, own)
	}
	return nil
}

func (s *Set) judge(state tls.ConnectionState, now time.Time, use x509.ExtKeyUsage) (string, error) {
	if len(state.PeerCertificates) == 0 {
		return "", ErrNone
	}
	leaf, between := state.PeerCertificates[0], x509.NewCertPool()
	for _, c := range state.PeerCertificates[1:] {
		between.AddCert(c)
	}
	_, err := leaf.Verify(x509.VerifyOptions{Roots: s.Roots, Intermediates: between, CurrentTime: now, KeyUsages: []x509.ExtKeyUsage{use}})
	name := NameOf(leaf)
	if err != nil {
		return "", explain(err, name, leaf, now)
	}
	if name == "" {
		return "", errName
	}
	return name, nil
}

// explain says what is wrong with a certificate, and what would help.
func explain(err error, name string, leaf *x509.Certificate, now time.Time) error {
	var unknown x509.UnknownAuthorityError
	var invalid x509.CertificateInvalidError
	whose := fmt.Sprintf("the certificate of %.100q", name)
	switch {
	case now.After(leaf.NotAfter):
		return fmt.Errorf("%s expired on %s", whose, day(leaf.NotAfter))
	case now.Before(leaf.NotBefore):
		return fmt.Errorf("%s is not valid before %s, and the local time is %s; check the clocks", whose, leaf.NotBefore.UTC().Format(time.DateTime), now.UTC().Format(time.DateTime))
	case errors.As(err, &unknown):
		return fmt.Errorf("%s is signed by an unknown CA, %.100q", whose, cmp.Or(leaf.Issuer.CommonName, leaf.Issuer.String()))
	case errors.As(err, &invalid) && invalid.Reason == x509.IncompatibleUsage:
		return fmt.Errorf("%s does not allow this key usage", whose)
	}
	return fmt.Errorf("%s is invalid: %w", whose, err)
}

func day(t time.Time) string { return t.UTC().Format(time.DateOnly) }

// NameOf is whom a certificate is for: its URI, as SPIFFE has it, or else the common name. A common name that looks like a URI, or has
// control characters, is none: not every authority looks at these as closely, and the lock table sets a zero byte behind a client's name.
// "" = nobody.
func NameOf(c *x509.Certificate) string {
	if len(c.URIs) > 0 {
		return c.URIs[0].String()
	}
	name := c.Subject.CommonName
	if strings.Contains(name, "://") || !utf8.ValidString(name) || strings.ContainsFunc(name, unicode.IsControl) {
		return ""
	}
	return name
}

// Left is how long a certificate is still good for, and whether that is little: two weeks, or a quarter of the time that it is made for.
func Left(c *x509.Certificate, now time.Time) (left time.Duration, little bool) {
	left = c.NotAfter.Sub(now)
	return left, left < min(14*24*time.Hour, c.NotAfter.Sub(c.NotBefore)/4)
}
