package grpcserver

import (
	"context"
	"fmt"
	"net/http"

	"google.golang.org/grpc/status"

	"dlm/core"
	"dlm/grpcserver/internal/listener"
	"dlm/grpcserver/internal/oidc"
)

// OIDC lets clients authenticate with the JWTs of OpenID Connect issuers. It requires TLS, and must be
// the same on all members.
type OIDC struct {
	Issuers []OIDCIssuer
	// Audience must be among a JWT's audiences. Required if an issuer has none of its own.
	Audience string
	// IssuerAudiences replaces Audience for the issuers with these names. A JWT needs one of the listed
	// audiences.
	IssuerAudiences map[string][]string
	// Transport fetches from the issuers, and must verify their certificates. Default: one that uses
	// each issuer's CAFile, and the proxy in the environment.
	Transport http.RoundTripper
}

// OIDCIssuer is a trusted issuer. Its files are read again for each fetch of its keys.
type OIDCIssuer struct {
	// Name stands for the issuer in the permissions, as in @oidc:NAME:SUBJECT.
	Name string
	// URL is the https address that the issuer's JWTs have in their "iss" claim.
	URL string
	// CAFile holds the CA certificates for URL. Default: the system's.
	CAFile string
	// TokenFile says that URL is a Kubernetes API server, and holds a bearer token for it. That server's
	// discovery document then says what its JWTs have in "iss".
	TokenFile string
}

func (o Options) oidc() oidc.Config {
	config := oidc.Config{Audience: o.OIDC.Audience, Transport: o.OIDC.Transport, Date: o.Date, Log: o.Logger}
	config.IssuerAudiences = o.OIDC.IssuerAudiences
	for _, i := range o.OIDC.Issuers {
		config.Issuers = append(config.Issuers, oidc.Issuer(i))
	}
	return config
}

func (o Options) checkOIDC() error {
	if err := o.oidc().Check(); err != nil {
		return fmt.Errorf("%w: %w", ErrOptions, err)
	}
	if len(o.OIDC.Issuers) > 0 && o.TLS == nil {
		return fmt.Errorf("%w: an OIDC issuer requires TLS; otherwise its tokens could be intercepted", ErrOptions)
	}
	return nil
}

func (s *Server) newVerifier() *oidc.Verifier {
	config := s.opts.oidc()
	config.WithTable = s.withTable
	return oidc.New(config)
}

// withTable has the event loop call f. Unlike withNode it queues like a request, so that thousands of
// callers do not compete with the loop for its mutex. After an error, f may still be called.
func (s *Server) withTable(ctx context.Context, f func(*core.Core)) error {
	select {
	case <-s.ready:
	default:
		return listener.ErrNoDetail
	}
	done := make(chan struct{})
	inspect := func(table *core.Core) {
		f(table)
		close(done)
	}
	if !s.inbox.put(event{kind: eventInspect, inspect: inspect}) {
		return errStopping
	}
	select {
	case <-done:
		return nil
	case <-s.cut:
		return errStopping
	case <-ctx.Done():
		return status.FromContextError(ctx.Err()).Err()
	}
}
