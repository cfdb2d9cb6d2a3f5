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

// foreignBesideCertificate is Verifier.IsForeign for a client whose certificate can identify it
// instead.
func (c *Conn) foreignBesideCertificate(token string) (foreign, wellFormed bool) {
	if !c.certified() || !c.forVerifier(token) {
		return false, false
	}
	return c.mux.config.Verifier.IsForeign(token)
}

// ignoreUnlessRemembered returns the workload whose session remembers a foreign token, or else the
// name in the certificate.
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

// proveInCall is prove for gRPC, which has calls for a server without a lock table, such as Found. A
// foreign token must not block those. Any other call is proven again once the server has admitted it.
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

// lookUpAndMark is lookUp, but marks the refusal of an expired token that no session uses. Clients end
// their sessions on that mark, so it requires a lock table that is known to be current.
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

// markUnverified adds the limit 1, as in the lock table's refusal of an unverified token. That tells a
// client that the server works, and may accept an earlier token.
func markUnverified(refusal *status.Status) error {
	answer := &dlmv1.Answer{Reason: dlmv1.Reason_REASON_UNAVAILABLE, Detail: refusal.Message(), Limit: 1}
	if marked, err := refusal.WithDetails(answer); err == nil {
		return marked.Err()
	}
	return refusal.Err()
}

// refuseReservedName keeps a certificate from sharing a workload's name in quotas, listings and logs.
func (c *Conn) refuseReservedName() {
	if c.mux.config.Verifier != nil && c.certified() && acl.IsWorkload(c.who) {
		c.refused = errReservedName
	}
}
