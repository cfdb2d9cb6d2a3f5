package certs

import (
	"crypto/x509"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"
)

// This file checks this process's own certificate and CAs, as opposed to those of its peers.

// ErrUsage is wrapped by the error for a certificate that was issued for another purpose.
var ErrUsage = errors.New("does not allow this key usage")

var errNoValidCA = errors.New("no CA certificate is valid")

// nameOf returns the file that an error of Usable is about.
func (f Files) nameOf(err error) string {
	if errors.Is(err, errNoValidCA) {
		return f.CA
	}
	return f.Cert
}

// Usable returns an error if every peer would refuse our certificate for the given use and time, or if
// none of our CAs is valid. It does not require a path to our own CAs, because peers may trust others.
func (s *Set) Usable(use x509.ExtKeyUsage, now time.Time) error {
	chain := s.Chain(now)
	for i, c := range chain {
		if !allows(c, use) {
			return fmt.Errorf("%s %w: it needs the extended key usage %s", describe(c, i), ErrUsage, usageNames[use])
		}
	}
	if err := checkChainDates(chain, now); err != nil {
		return err
	}
	if len(s.Authorities) > 0 && !slices.ContainsFunc(s.Authorities, func(c *x509.Certificate) bool { return checkDates(c, "", now) == nil }) {
		return fmt.Errorf("%w: %w", errNoValidCA, checkDates(s.Authorities[0], describe(s.Authorities[0], 1), now))
	}
	return nil
}

var usageNames = map[x509.ExtKeyUsage]string{
	x509.ExtKeyUsageServerAuth: "serverAuth ('dlm certs issue' with --host)",
	x509.ExtKeyUsageClientAuth: "clientAuth",
}

func allows(c *x509.Certificate, use x509.ExtKeyUsage) bool {
	unrestricted := len(c.ExtKeyUsage) == 0 && len(c.UnknownExtKeyUsage) == 0
	return unrestricted || slices.Contains(c.ExtKeyUsage, use) || slices.Contains(c.ExtKeyUsage, x509.ExtKeyUsageAny)
}

// mayReplace returns why a reload must keep the previous set. Files that work are never given up
// for files that do not. If neither works, the newer are used, so that they can be fixed one by one.
func (s *Set) mayReplace(previous *Set, use x509.ExtKeyUsage, now time.Time) error {
	if err := s.Usable(use, now); err != nil && previous.Usable(use, now) == nil {
		return err
	}
	return nil
}

// Chain returns the certificates on which ours depends, leaf first: the path to one of our CAs
// that lasts longest, or else all that we present.
func (s *Set) Chain(now time.Time) []*x509.Certificate {
	paths := s.paths(now)
	if len(paths) == 0 {
		return s.presented
	}
	return slices.MaxFunc(paths, func(a, b []*x509.Certificate) int { return Expiry(a).Compare(Expiry(b)) })
}

// paths returns the valid paths from our certificate to our CAs.
func (s *Set) paths(now time.Time) [][]*x509.Certificate {
	if s.Own == nil || s.Roots == nil {
		return nil
	}
	paths, _ := s.verify(s.presented, now, x509.ExtKeyUsageAny)
	return paths
}

// Expiry returns when the first of the certificates expires. There must be one.
func Expiry(all []*x509.Certificate) time.Time {
	return slices.MinFunc(all, func(a, b *x509.Certificate) int { return a.NotAfter.Compare(b.NotAfter) }).NotAfter
}

// Left returns how long a certificate remains valid. little is true if that is below both two weeks and
// a quarter of its lifetime.
func Left(c *x509.Certificate, now time.Time) (left time.Duration, little bool) {
	left = c.NotAfter.Sub(now)
	return left, left < min(14*24*time.Hour, c.NotAfter.Sub(c.NotBefore)/4)
}

const secretRemedy = "give all members the same --peer-secret FILE"

// Warnings returns what is doubtful about a server's files, each with its remedy. With a peer
// secret, certificates do not decide who is a member.
func (s *Set) Warnings(peerSecret bool, now time.Time) (all []string) {
	leaf := s.Own.Leaf
	if len(leaf.DNSNames)+len(leaf.IPAddresses) == 0 {
		all = append(all, "the server's certificate lists no host, so clients will refuse it: issue one with DNS or IP subject alternative names")
	}
	if peerSecret {
		return all
	}
	switch name := NameOf(leaf); {
	case name == "":
		all = append(all, "the server's certificate has no name, so it cannot authenticate a member: for a cluster, "+secretRemedy)
	case strings.HasPrefix(name, "*") || name == "localhost":
		all = append(all, fmt.Sprintf("other services may have a certificate for %q too, and could join the cluster with it: %s", name, secretRemedy))
	}
	paths := s.paths(now)
	if len(paths) == 0 && s.Usable(x509.ExtKeyUsageServerAuth, now) == nil {
		all = append(all, "the server's certificate is not signed by a CA in --tls-client-ca, so it cannot authenticate a member: "+
			"add its intermediates to --tls-cert or, for a cluster with certificates from another CA, "+secretRemedy)
	}
	others := slices.DeleteFunc(slices.Clone(s.Authorities), func(ca *x509.Certificate) bool { return shareRoot(paths, [][]*x509.Certificate{{ca}}) })
	if len(paths) > 0 && len(others) > 0 {
		all = append(all, fmt.Sprintf("--tls-client-ca also trusts the CA %.100q, whose certificates for %.100q can pose as existing members: "+
			"unless this is a CA rotation, %s", subject(others[0]), NameOf(leaf), secretRemedy))
	}
	return all
}
