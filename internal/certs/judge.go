package certs

import (
	"bytes"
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

// protocol is the ALPN name of the raw TCP transport. It prevents cross-protocol attacks, which
// redirect a client to a server of another protocol that has the same certificate.
const protocol = "dlm"

// PeerHint is an extra ALPN protocol that a member offers when it dials another member. It is never
// selected, and proves nothing. It only gives the handshake priority over those of clients.
const PeerHint = "dlm-peer"

// protocols lists the server's ALPN protocols in order of preference. HTTP/1.1 precedes h2, because
// HTTP clients may offer both, and the server uses HTTP/2 only for gRPC.
var protocols = []string{protocol, "http/1.1", "h2"}

// base returns the TLS settings that all connections share. Session tickets are disabled: connections
// are long-lived, and a resumed session would be authenticated by the certificate of the earlier one.
// Records have their full size from the start, because each costs a system call.
func base() *tls.Config {
	return &tls.Config{MinVersion: tls.VersionTLS13, SessionTicketsDisabled: true, DynamicRecordSizingDisabled: true}
}

// ServerConfig accepts any client certificate, or none, in the handshake. The caller must verify it
// afterwards with [Set.Client]. That lets the server tell a rejected client the reason, which a TLS
// alert cannot carry.
func (s *Set) ServerConfig() *tls.Config {
	c := base()
	c.Certificates = []tls.Certificate{*s.Own}
	c.ClientAuth = tls.RequestClientCert
	c.NextProtos = protocols
	return c
}

// ClientConfig returns the settings for a raw TCP connection to a server whose certificate is valid for
// host.
func (s *Set) ClientConfig(host string) *tls.Config {
	c := base()
	c.RootCAs, c.ServerName = s.Roots, host
	c.NextProtos = []string{protocol}
	c.GetClientCertificate = s.present
	return c
}

// present returns our certificate even if the server does not list its CA, so that the server can say
// what is wrong with it.
func (s *Set) present(*tls.CertificateRequestInfo) (*tls.Certificate, error) {
	if s.Own == nil {
		return &tls.Certificate{}, nil
	}
	return s.Own, nil
}

// MemberConfig returns the settings for a connection to another member. The handshake verifies nothing.
// The caller must call [Set.Member], or authenticate the member in another way.
func (s *Set) MemberConfig() *tls.Config {
	c := s.ClientConfig("")
	c.InsecureSkipVerify = true
	return c
}

// Errors of Client and Member, in addition to those that describe an invalid certificate.
var (
	ErrNone = errors.New("the client presented no certificate")
	errName = errors.New("the certificate has no identity: it needs a common name, or a URI or DNS subject alternative name")
)

// Client verifies a connection's client certificate, and returns its name. The error is worded for that
// client.
func (s *Set) Client(state tls.ConnectionState, now time.Time) (name string, err error) {
	name, _, err = s.judge(state, now, x509.ExtKeyUsageClientAuth)
	return name, err
}

// Member returns no error if the other end has a trusted server certificate with the same name as
// ours. sameCA says whether it also leads to the same CA as ours. If not, it is either a member in
// the middle of a CA rotation or a server of a CA that we trust only for its clients.
func (s *Set) Member(state tls.ConnectionState, now time.Time) (sameCA bool, err error) {
	name, paths, err := s.judge(state, now, x509.ExtKeyUsageServerAuth)
	if err != nil {
		return false, err
	}
	if own := NameOf(s.Own.Leaf); name != own {
		return false, fmt.Errorf("the peer's certificate is for %.100q, but this member's is for %q; all members must use the same name, or else %s", name, own, secretRemedy)
	}
	return shareRoot(paths, s.paths(now)), nil
}

// shareRoot reports whether a chain in a and a chain in b end in the same CA. It compares public keys.
// Names would not do, because two CAs may have the same, and neither would certificates, because a CA
// may be renewed with its key.
func shareRoot(a, b [][]*x509.Certificate) bool {
	for _, x := range a {
		for _, y := range b {
			if bytes.Equal(x[len(x)-1].RawSubjectPublicKeyInfo, y[len(y)-1].RawSubjectPublicKeyInfo) {
				return true
			}
		}
	}
	return false
}

func (s *Set) judge(state tls.ConnectionState, now time.Time, use x509.ExtKeyUsage) (name string, paths [][]*x509.Certificate, err error) {
	chain := state.PeerCertificates
	if len(chain) == 0 {
		return "", nil, ErrNone
	}
	if paths, err = s.verify(chain, now, use); err != nil {
		return "", nil, explain(err, chain, now)
	}
	if name = NameOf(chain[0]); name == "" {
		return "", nil, errName
	}
	return name, paths, nil
}

func (s *Set) verify(chain []*x509.Certificate, now time.Time, use x509.ExtKeyUsage) ([][]*x509.Certificate, error) {
	return chain[0].Verify(x509.VerifyOptions{Roots: s.Roots, Intermediates: poolOf(chain[1:]), CurrentTime: now, KeyUsages: []x509.ExtKeyUsage{use}})
}

// explain says what is wrong with a certificate, and what would help.
func explain(err error, chain []*x509.Certificate, now time.Time) error {
	if err := checkChainDates(chain, now); err != nil {
		return err
	}
	var invalid x509.CertificateInvalidError
	whose, issuer := describe(chain[0], 0), chain[len(chain)-1].Issuer
	switch {
	case errors.As(err, new(x509.UnknownAuthorityError)):
		return fmt.Errorf("%s is signed by an unknown CA, %.100q", whose, cmp.Or(issuer.CommonName, issuer.String()))
	case errors.As(err, &invalid) && invalid.Reason == x509.IncompatibleUsage:
		return fmt.Errorf("%s %w", whose, ErrUsage)
	case errors.As(err, &invalid) && invalid.Reason == x509.Expired: // the chain is valid, so it is the root
		return cmp.Or(checkDates(invalid.Cert, describe(invalid.Cert, 1), now), err)
	}
	return fmt.Errorf("%s is invalid: %w", whose, err)
}

func checkChainDates(chain []*x509.Certificate, now time.Time) error {
	for i, c := range chain {
		if err := checkDates(c, describe(c, i), now); err != nil {
			return err
		}
	}
	return nil
}

func checkDates(c *x509.Certificate, which string, now time.Time) error {
	switch {
	case now.After(c.NotAfter):
		return fmt.Errorf("%s expired on %s", which, day(c.NotAfter))
	case now.Before(c.NotBefore):
		return fmt.Errorf("%s is not valid before %s UTC; check the clocks", which, c.NotBefore.UTC().Format(time.DateTime))
	}
	return nil
}

// describe names the certificate at a depth of its chain. The leaf has depth 0.
func describe(c *x509.Certificate, depth int) string {
	if depth == 0 {
		return fmt.Sprintf("the certificate of %.100q", NameOf(c))
	}
	return fmt.Sprintf("the certificate of the CA %.100q", subject(c))
}

func subject(c *x509.Certificate) string { return cmp.Or(c.Subject.CommonName, c.Subject.String()) }

func day(t time.Time) string { return t.UTC().Format(time.DateOnly) }

// NameOf returns whom a certificate is for: its first URI, as in SPIFFE, or else its common name, or
// else its first DNS name. It returns "" for a common name or DNS name that looks like a URI or has
// control characters: not every CA rejects those, and the lock table uses a zero byte to separate a
// client's name from its credential.
func NameOf(c *x509.Certificate) string {
	if len(c.URIs) > 0 {
		return c.URIs[0].String()
	}
	name := c.Subject.CommonName
	if name == "" && len(c.DNSNames) > 0 {
		name = c.DNSNames[0]
	}
	if strings.Contains(name, "://") || !utf8.ValidString(name) || strings.ContainsFunc(name, unicode.IsControl) {
		return ""
	}
	return name
}
