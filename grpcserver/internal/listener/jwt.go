package listener

import (
	"context"
	"errors"
	"strings"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	dlmv1 "dlm/api/dlm/v1"
	"dlm/grpcserver/internal/oidc"
	"dlm/internal/acl"
	"dlm/internal/refusal"
	"dlm/wire"
)

// This file authenticates clients by JWT; "token" means a bearer token here. A token is foreign if it
// may be meant for another service, for example because of its issuer or audience. A session remembers
// the last JWT that was verified for it, and keeps accepting that JWT.

var (
	errNoIssuer = status.Error(codes.Unauthenticated,
		"this server refuses the client: the token is a JWT, but the server trusts no issuer (--oidc-issuer)")
	errTokenSize = status.Errorf(codes.Unauthenticated,
		"this server refuses the client: the token is missing or too large; at most %d bytes are allowed", wire.MaxJWT)
	errReservedName = status.Error(codes.Unauthenticated,
		"this server refuses the client: a certificate's name must not begin with "+acl.WorkloadPrefix)
)

// forVerifier reports whether a token is judged as a JWT.
func (c *Conn) forVerifier(token string) bool {
	return c.mux.config.Verifier != nil && !strings.HasPrefix(token, wire.TokenPrefix)
}

// foreignBesideCertificate reports whether a client with a valid certificate has also sent a foreign
// token, and whether that token is a well-formed JWT. The certificate can then identify the client.
func (c *Conn) foreignBesideCertificate(token string) (foreign, wellFormed bool) {
	if !c.certified() || !c.forVerifier(token) {
		return false, false
	}
	return c.mux.config.Verifier.IsForeign(token)
}

// ignoreUnlessRemembered identifies a client that has a valid certificate and a foreign token. If a
// session remembers the token, the token identifies the client. Otherwise the certificate does.
func (c *Conn) ignoreUnlessRemembered(ctx context.Context, token string) (Identity, error) {
	if !c.standby {
		if err := c.mux.handler.Admit(ctx); err != nil { // the sessions are unknown until the server serves
			return unproven, err
		}
	}
	jwt, err := c.mux.config.Verifier.Authenticate(ctx, token)
	if err == nil {
		return Identity{Caller: jwt.Caller(), JWT: jwt}, nil
	}
	if _, temporary := status.FromError(err); temporary && !errors.Is(err, oidc.ErrKeyMissing) {
		return unproven, err
	}
	return Identity{Caller: c.who}, nil
}

// proveInCall authenticates a gRPC call by its token. Some calls, such as Found (the bootstrap), go to a
// server that has no lock table yet, and so cannot look a foreign token up. The certificate then
// identifies the caller. Every other call is authenticated again once the server is ready.
func (c *Conn) proveInCall(ctx context.Context, token string) (Identity, error) {
	who, err := c.prove(ctx, token)
	if status.Code(err) != codes.Unavailable {
		return who, err
	}
	if foreign, _ := c.foreignBesideCertificate(token); foreign {
		return Identity{Caller: c.who}, nil
	}
	return who, err
}

func (c *Conn) proveJWT(ctx context.Context, token string) (Identity, error) {
	jwt, err := c.mux.config.Verifier.Authenticate(ctx, token)
	if err == nil {
		return Identity{Caller: jwt.Caller(), JWT: jwt}, nil
	}
	if errors.Is(err, oidc.ErrKeyMissing) {
		return unproven, markUnverified(status.Convert(err))
	}
	if _, temporary := status.FromError(err); temporary {
		return unproven, err
	}
	return unproven, jwtRefusal{err}
}

// jwtRefusal is the status Unauthenticated, with the verifier's error as its cause.
type jwtRefusal struct{ cause error }

func (r jwtRefusal) Error() string { return r.GRPCStatus().String() }
func (r jwtRefusal) Unwrap() error { return r.cause }

func (r jwtRefusal) GRPCStatus() *status.Status {
	refused := status.Newf(codes.Unauthenticated, "this server refuses the client: %v", r.cause)
	if errors.Is(r.cause, oidc.ErrUnused) {
		return refusal.WithExpiry(refused)
	}
	return refused
}

// lookUpAndMark returns the owner of a token. If it refuses an expired JWT that no session uses, it adds
// a mark to the error that says so. Clients end their sessions when they see that mark, so it is added
// only after confirming that this member's lock table is current.
func (c *Conn) lookUpAndMark(ctx context.Context, token string) (Identity, error) {
	who, err := c.lookUp(ctx, token)
	if !errors.Is(err, oidc.ErrUnused) {
		return who, err
	}
	cluster, current := c.mux.config.ConfirmLeader()
	if !current {
		return who, err
	}
	who, err = c.lookUp(ctx, token) // the first lookup may have missed commits
	if errors.Is(err, oidc.ErrUnused) {
		err = refusal.MarkUnused(err, cluster)
	}
	return who, err
}

// markUnverified attaches an Answer with Limit set to 1, which is how the lock table marks its refusal
// of a JWT that it cannot verify yet. The client learns that the server itself is healthy, and may still
// accept the client's previous JWT.
func markUnverified(refusal *status.Status) error {
	answer := &dlmv1.Answer{Reason: dlmv1.Reason_REASON_UNAVAILABLE, Detail: refusal.Message(), Limit: 1}
	if marked, err := refusal.WithDetails(answer); err == nil {
		return marked.Err()
	}
	return refusal.Err()
}

// refuseReservedName keeps a certificate from sharing the name of a JWT's subject in quotas, listings
// and logs.
func (c *Conn) refuseReservedName() {
	if c.mux.config.Verifier != nil && c.certified() && acl.IsWorkload(c.who) {
		c.refused = errReservedName
	}
}
