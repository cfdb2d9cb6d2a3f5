package listener

import (
	"context"
	"net"
	"net/http"
	"strings"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/metadata"
	grpcpeer "google.golang.org/grpc/peer"
	"google.golang.org/grpc/status"

	"dlm/core"
	"dlm/grpcserver/internal/oidc"
	"dlm/wire"
)

// Instead of a certificate a client may send an access token: after the preface on the raw TCP
// transport, and as "authorization: Bearer TOKEN" in each gRPC or HTTP request. In this file, "token"
// means such a credential. A token takes precedence over a certificate. The leader looks its hash up in
// the permissions. An unknown token is refused here and never reaches the log; what a revoked one may
// still do is decided by the lock table. A JWT travels in the same way (jwt.go).

// Bearer begins an authorization header, in lower case.
const Bearer = "bearer "

var (
	errTokenInClear = status.Error(codes.Unauthenticated,
		"this server refuses the client's access token: the connection is not encrypted, so the token could be intercepted. "+
			"The server accepts tokens only over TLS (start it with --tls-cert, --tls-key and --tls-client-ca) or from its own machine")
	errUnknownToken = status.Error(codes.Unauthenticated,
		"this server refuses the client: unknown access token; create one with 'dlm rights token NAME'")
)

// errNoCertificate refuses a client that has no access token either.
var errNoCertificate = status.Error(codes.Unauthenticated,
	"this server refuses the client: the client presented no certificate; use dlm --cert and --key, or an access token with --token-file")

// Identity describes the sender of a request.
type Identity struct {
	Caller string      // as package core names it; "" if it has no credential
	JWT    *oidc.Token // nil unless it uses one
}

// unproven is a caller whose token is invalid. The lock table refuses all of its requests.
var unproven = Identity{Caller: "\x00"}

// isPrivate reports whether the connection is safe from eavesdropping.
func isPrivate(c *Conn) bool {
	if c.secure != nil {
		return true
	}
	switch at := c.Conn.RemoteAddr().(type) {
	case *net.TCPAddr:
		return at.IP.IsLoopback()
	case *net.UnixAddr:
		return true
	}
	return false
}

// Tokens returns the access tokens of the applied state, or nil if there are no permissions.
func (m *Mux) Tokens() *core.AccessTokens { return m.accessTokens.Load() }

// prove returns the owner of an access token that has arrived on the connection.
func (c *Conn) prove(ctx context.Context, token string) (who Identity, err error) {
	switch foreign, wellFormed := c.foreignBesideCertificate(token); {
	case foreign && wellFormed:
		return c.ignoreUnlessRemembered(ctx, token)
	case foreign:
		return Identity{Caller: c.who}, nil
	}
	if c.exposed {
		return unproven, errTokenInClear
	}
	why := c.unserved
	if why == nil && !c.standby { // Admit fails on a follower; IsProbe has checked a standby's token
		why = c.mux.handler.Admit(ctx) // the tokens are unknown until the server serves
	}
	if status.Code(why) == codes.Unavailable && !c.getsDetailWith(token) {
		why = ErrNoDetail
	}
	if why != nil {
		return unproven, why
	}
	if who, err = c.lookUpAndMark(ctx, token); err == nil {
		c.proven.Store(true)
	}
	return who, err
}

// lookUp returns the owner of a token according to the state that this member has applied.
func (c *Conn) lookUp(ctx context.Context, token string) (Identity, error) {
	if caller := c.mux.Tokens().Caller(token); caller != "" {
		return Identity{Caller: caller}, nil
	}
	switch {
	case c.forVerifier(token):
		return c.proveJWT(ctx, token)
	case wire.IsJWT(token):
		return unproven, errNoIssuer
	}
	return unproven, errUnknownToken
}

// readToken reads the access token after the preface. refused is the reason to refuse the connection
// that was found before, or nil. why is the reason that applies once the token is considered.
func (c *Conn) readToken(refused error) (why, err error) {
	token, err := wire.ReadToken(c)
	if err != nil {
		return nil, err
	}
	if refused != nil && refused != errNoCertificate {
		return refused, nil
	}
	who, why := c.prove(context.Background(), token)
	c.who, c.jwt = who.Caller, who.JWT
	return why, nil
}

// reject passes why to Config.Rejected if it is an authentication failure, and returns why. It is
// called for requests, not for connections: a connection that closes without a request is not a
// refusal.
func (c *Conn) reject(why error) error {
	if report := c.mux.config.Rejected; report != nil && status.Code(why) == codes.Unauthenticated {
		report(c.RemoteAddr().String(), strings.TrimPrefix(status.Convert(why).Message(), "this server refuses the client: "))
	}
	return why
}

// closeIfUnproven closes the connection unless a valid token has arrived.
func (c *Conn) closeIfUnproven() {
	if !c.proven.Load() {
		_ = c.Close()
	}
}

// tokenOf returns the token in an authorization header, and whether it has the prefix of dlm's access
// tokens.
func tokenOf(header string) (token string, shown bool) {
	if len(header) < len(Bearer) || !strings.EqualFold(header[:len(Bearer)], Bearer) {
		return "", false
	}
	token = strings.TrimSpace(header[len(Bearer):])
	return token, strings.HasPrefix(token, wire.TokenPrefix)
}

// tokenOf returns the bearer token in an authorization header. shown reports whether this server judges
// it: it has dlm's prefix, or the server accepts JWTs.
func (c *Conn) tokenOf(header string) (token string, shown bool) {
	token, shown = tokenOf(header)
	return token, shown || token != "" && c.forVerifier(token)
}

// proveCall authenticates a gRPC call. A token can make up for a missing certificate, but not for
// any other reason to refuse the connection.
func proveCall(ctx context.Context) (who Identity, err error) {
	p, ok := grpcpeer.FromContext(ctx)
	if !ok {
		return Identity{}, nil
	}
	info, ok := p.AuthInfo.(callerInfo)
	if !ok {
		return Identity{}, nil
	}
	if info.refused != nil && info.refused != errNoCertificate {
		return unproven, info.refused
	}
	if said := metadata.ValueFromIncomingContext(ctx, "authorization"); len(said) > 0 {
		if token, shown := info.conn.tokenOf(said[0]); shown {
			return info.conn.proveInCall(ctx, token)
		}
	}
	if info.refused != nil {
		return unproven, info.refused
	}
	return Identity{Caller: info.who}, nil
}

// proveRequest authenticates an HTTP request, and puts the caller or the refusal into its context.
func proveRequest(r *http.Request) *http.Request {
	ctx := r.Context()
	c, ok := ctx.Value(connKey{}).(*Conn)
	refused, _ := ctx.Value(refusedKey{}).(error)
	if !ok || refused != nil && refused != errNoCertificate {
		return r
	}
	token, shown := c.tokenOf(r.Header.Get("Authorization"))
	if !shown {
		return r
	}
	who, err := c.prove(ctx, token)
	ctx = context.WithValue(ctx, refusedKey{}, err)
	return r.WithContext(context.WithValue(ctx, callerKey{}, who))
}

// connKey is the context key of an HTTP request's connection.
type connKey struct{}

// callerKey is the context key of the caller's Identity, except on gRPC connections.
type callerKey struct{}

func withCaller(ctx context.Context, who Identity) context.Context {
	if who.Caller == "" {
		return ctx
	}
	return context.WithValue(ctx, callerKey{}, who)
}

// Caller returns the name in the certificate or access token of a request, or "" if it has neither.
func Caller(ctx context.Context) string {
	who, _ := Identify(ctx) // Refusal has already reported any error
	return who.Caller
}

// Identify returns who sends a request. It fails if a gRPC call's token is no longer accepted.
func Identify(ctx context.Context) (Identity, error) {
	if who, ok := ctx.Value(callerKey{}).(Identity); ok {
		return who, nil
	}
	return proveCall(ctx)
}

// Refusal returns why a gRPC call is refused, or nil, and reports it to Config.Rejected. Do not call it
// for health checks: they would fail at the connection limit, and a supervisor would restart a healthy
// server.
func Refusal(ctx context.Context) error {
	_, err := proveCall(ctx)
	if err == nil {
		return nil
	}
	p, _ := grpcpeer.FromContext(ctx) // proveCall refuses only calls that have a callerInfo
	return p.AuthInfo.(callerInfo).conn.reject(err)
}

// SetTokens stores the access tokens of the applied state.
func (m *Mux) SetTokens(t *core.AccessTokens) { m.accessTokens.Store(t) }
