// Package oidc authenticates workloads, such as CI jobs and pods, by the JWTs of OpenID Connect issuers.
// In this package, "token" means a JWT.
//
//	issuer --TLS--> fetchKeys --> keySet (in memory) --+
//	                                                   +--> Authenticate --> Token
//	client --JWT--> parse -----------------------------+         |
//	                                                             +-- does a session remember it?
//
// No request waits for an issuer. Keys are fetched in the background, and a token whose key is missing
// fails with Unavailable, unless a session remembers it: each session stores the hash of its last
// verified token. What a token may then do is decided by package core. Nothing in a token selects an
// address or a key outside the configured issuers, and no error quotes a token.
package oidc

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"time"

	"dlm/core"
	"dlm/internal/acl"
)

// Config describes a Verifier. grpcserver.OIDC documents the first four fields.
type Config struct {
	Audience        string
	IssuerAudiences map[string][]string
	Issuers         []Issuer
	Transport       http.RoundTripper

	Date func() time.Time
	Log  *slog.Logger
	// WithTable calls a function with this member's lock table, or returns why it cannot.
	WithTable func(context.Context, func(*core.Core)) error
}

// Issuer is a trusted issuer. grpcserver.OIDCIssuer documents its fields.
type Issuer struct{ Name, URL, CAFile, TokenFile string }

// Check returns the first problem of an audience or an issuer. It contacts no issuer.
func (c Config) Check() error {
	for n, i := range c.Issuers {
		if err := i.check(c.Issuers[:n]); err != nil {
			return fmt.Errorf("the issuer %q: %w", i.Name, err)
		}
	}
	return c.checkAudiences()
}

func (c Config) checkAudiences() error {
	isBlank := func(audience string) bool { return strings.TrimSpace(audience) == "" }
	for _, name := range slices.Sorted(maps.Keys(c.IssuerAudiences)) {
		if !c.hasIssuer(name) {
			return fmt.Errorf("%.64q has its own audiences, but no issuer has that name", name)
		}
	}
	for _, i := range c.Issuers {
		if audiences := c.audiencesOf(i); len(audiences) == 0 || slices.ContainsFunc(audiences, isBlank) {
			return fmt.Errorf("an OIDC issuer requires an OIDC audience or its own audiences; "+
				"otherwise a token of %q for any other service would be accepted", i.Name)
		}
	}
	switch {
	case c.Audience == "":
	case len(c.Issuers) == 0:
		return errors.New("an OIDC audience requires an OIDC issuer")
	case len(c.Issuers) == len(c.IssuerAudiences):
		return errors.New("an OIDC audience applies to no issuer, because each has its own audiences; add it there, or omit it")
	}
	return nil
}

func (c Config) hasIssuer(name string) bool {
	return slices.ContainsFunc(c.Issuers, func(i Issuer) bool { return i.Name == name })
}

func (c Config) audiencesOf(i Issuer) []string {
	if own, has := c.IssuerAudiences[i.Name]; has {
		return own
	}
	return []string{c.Audience}
}

func (i Issuer) check(earlier []Issuer) error {
	if err := acl.CheckIssuerName(i.Name); err != nil {
		return err
	}
	if !isHTTPS(i.URL) || strings.ContainsAny(i.URL, "?#") {
		return errors.New("its URL must have the form https://HOST or https://HOST/PATH")
	}
	if strings.HasSuffix(i.URL, discoveryPath) {
		return fmt.Errorf("give its URL without %s", discoveryPath)
	}
	for _, other := range earlier {
		if other.Name == i.Name || sameURL(other.URL, i.URL) {
			return errors.New("its name or URL is given twice")
		}
	}
	if _, err := i.roots(); err != nil {
		return err
	}
	_, err := i.bearer()
	return err
}

func isHTTPS(address string) bool {
	u, err := url.Parse(address)
	return err == nil && u.Scheme == "https" && u.Hostname() != "" && u.User == nil
}

func sameURL(a, b string) bool { return strings.TrimSuffix(a, "/") == strings.TrimSuffix(b, "/") }

// isAPIServer reports whether the URL is that of a Kubernetes API server. Its tokens may name another
// issuer, whose public address the pods may be unable to reach.
func (i Issuer) isAPIServer() bool { return i.TokenFile != "" }
