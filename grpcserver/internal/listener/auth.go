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
	"dlm/wire"
)

// A client without a certificate may say who it is by an access token: over a bare connection behind its preface, over gRPC and HTTP in each
// request, as "authorization: Bearer TOKEN". It counts for more than a certificate. The leader judges it, by the hashes among the rights:
//
//	token --AccessTokens--> caller --log--> may it? a withdrawn one may only give back
//	                  \--> nobody's: refused here, and nothing comes into the log

const Bearer = "bearer "

var (
	errTokenInClear = status.Error(codes.Unauthenticated,
		"this server refuses the client's access token: the connection is not encrypted, so the token could be intercepted. "+
			"The server accepts tokens only over TLS (start it with --tls-cert, --tls-key and --tls-client-ca) or from its own machine")
	errNobodysToken = status.Error(codes.Unauthenticated,
		"this server refuses the client: unknown access token; create one with 'dlm rights token NAME'")
)

// errNoCertificate refuses who shows an access token neither.
var errNoCertificate = status.Error(codes.Unauthenticated,
	"this server refuses the client: the client presented no certificate; use dlm --cert and --key, or an access token with --token-file")

// unproven is a caller who has shown a token that proves nothing: the log refuses whatever he asks.
const unproven = "\x00"

// isPrivate says whether nobody on a network can read what comes over the connection.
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

// tokens are those that count in the applied state. The node goroutine puts them here.
func (d *Mux) Tokens() *core.AccessTokens { return d.accessTokens.Load() }

// prove says whose token it is that has come over the connection.
func (c *Conn) prove(ctx context.Context, token string) (who string, err error) {
	if c.exposed {
		return unproven, errTokenInClear
	}
	if err := c.door.handler.Admit(ctx); err != nil { // before, the tokens are not known
		return unproven, err
	}
	if who = c.door.Tokens().Caller(token); who == "" {
		return unproven, errNobodysToken
	}
	c.proven.Store(true)
	return who, nil
}

// readToken reads the access token behind the preface. refused is why the client is, or nobody is served; the result may be another reason.
func (c *Conn) readToken(refused error) (why, err error) {
	token, err := wire.ReadToken(c)
	if err != nil {
		return nil, err
	}
	if refused != nil && refused != errNoCertificate {
		return refused, nil
	}
	c.who, why = c.prove(context.Background(), token)
	return why, nil
}

// leaveUnproven ends a connection in a moment on which nobody has shown who he is.
func (c *Conn) leaveUnproven() {
	if !c.proven.Load() {
		_ = c.Close()
	}
}

// tokenOf is the access token in an authorization header, if it is one of ours.
func tokenOf(header string) (token string, shown bool) {
	if len(header) < len(Bearer) || !strings.EqualFold(header[:len(Bearer)], Bearer) {
		return "", false
	}
	token = strings.TrimSpace(header[len(Bearer):])
	return token, strings.HasPrefix(token, wire.TokenPrefix)
}

// proveCall says who makes a call of gRPC. Of a connection that was refused for another reason than a missing certificate a token changes nothing.
func proveCall(ctx context.Context) (who string, err error) {
	p, ok := grpcpeer.FromContext(ctx)
	if !ok {
		return "", nil
	}
	info, ok := p.AuthInfo.(callerInfo)
	if !ok {
		return "", nil
	}
	if info.refused != nil && info.refused != errNoCertificate {
		return unproven, info.refused
	}
	if said := metadata.ValueFromIncomingContext(ctx, "authorization"); len(said) > 0 {
		if token, shown := tokenOf(said[0]); shown {
			return info.conn.prove(ctx, token)
		}
	}
	if info.refused != nil {
		return unproven, info.refused
	}
	return info.who, nil
}

// proveRequest is the same for HTTP: its context has who asks, or why he is refused.
func proveRequest(r *http.Request) *http.Request {
	ctx := r.Context()
	c, ok := ctx.Value(connKey{}).(*Conn)
	refused, _ := ctx.Value(refusedKey{}).(error)
	token, shown := tokenOf(r.Header.Get("Authorization"))
	if !ok || !shown || refused != nil && refused != errNoCertificate {
		return r
	}
	who, err := c.prove(ctx, token)
	ctx = context.WithValue(ctx, refusedKey{}, err)
	return r.WithContext(context.WithValue(ctx, callerKey{}, who))
}

// connKey is where a request's context has its connection.
type connKey struct{}

// callerKey is where a context has the name of who asks, on connections that are not gRPC's.
type callerKey struct{}

func withCaller(ctx context.Context, who string) context.Context {
	if who == "" {
		return ctx
	}
	return context.WithValue(ctx, callerKey{}, who)
}

// callerOf is who asks, as his certificate or his access token names him; "" if he has neither.
func Caller(ctx context.Context) string {
	if who, ok := ctx.Value(callerKey{}).(string); ok {
		return who
	}
	who, _ := proveCall(ctx) // its error was told before the call was let in
	return who
}

// refusal is why a call of a gRPC connection is refused; nil if it is not. Such a connection is open for a moment only, and health is
// answered on it: a server with many clients is not one to be restarted.
func Refusal(ctx context.Context) error {
	_, err := proveCall(ctx)
	return err
}

// SetTokens is told the access tokens of the applied state.
func (d *Mux) SetTokens(t *core.AccessTokens) { d.accessTokens.Store(t) }
