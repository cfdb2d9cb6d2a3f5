package client

import (
	"cmp"
	"context"
	"crypto/rand"
	"crypto/sha256"
	"encoding/base64"
	"errors"
	"fmt"
	"net"
	"net/url"
	"os"
	"slices"
	"strings"
	"sync"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/credentials"
	"google.golang.org/grpc/status"

	"dlm/internal/acl"
	"dlm/internal/jwttext"
	"dlm/internal/textfile"
	"dlm/wire"
)

// tokenSource returns the client's access token. It is nil if the client has none.
type tokenSource func(ctx context.Context) (string, error)

// ErrTokenFile means that [Dial] found no access token in the file of [WithTokenFile]. The error also
// matches [ErrInvalid].
var ErrTokenFile = errors.New("access token")

// WithTokenFile authenticates the client with the access token or JWT in file, instead of with a
// certificate. Create a token with 'dlm rights token'. The client sends it only to the local
// machine or over TLS; use [WithTLS], which then needs no client certificate.
//
// The client reads the file every second. When the token changes, it moves its sessions to a new
// connection, so a token can be replaced without losing a lock. Until the cluster accepts the new
// token, the sessions keep using the previous one, even if it has expired.
//
// If the new token belongs to another principal, the client continues as the previous principal while it
// holds or awaits a lock. Its sessions then end with [ErrSessionClosed], and new ones belong to the new
// principal. If the previous token expires before that, new sessions and acquires fail with
// [ErrTokenExpired] in the meantime.
func WithTokenFile(file string) Option {
	return func(o *options) {
		f := &tokenFile{name: file}
		if _, err := f.read(); err != nil {
			o.err = cmp.Or(o.err, fmt.Errorf("client: %w: %w: %w", ErrTokenFile, ErrInvalid, err))
			return
		}
		o.security.token = func(context.Context) (string, error) { return f.read() }
		o.tokenEvery = tokenFileInterval
	}
}

// WithToken is like [WithTokenFile] but gets the access token from a function. The client calls it for
// each new connection and each gRPC call, when the token has expired, and every ten seconds. Sessions
// that use a JWT reconnect without calling it. Each new token costs a connection, so the function should
// reuse one while it is valid.
func WithToken(token func() (string, error)) Option {
	return func(o *options) {
		o.tokenEvery = tokenFuncInterval
		o.security.token = func(ctx context.Context) (string, error) {
			var t string
			var err error
			done := make(chan struct{})
			go func() {
				defer close(done)
				t, err = token()
			}()
			select {
			case <-done:
			case <-ctx.Done(): // token may block indefinitely, and Close must not wait for it
				return "", context.Cause(ctx)
			}
			if err == nil {
				err = checkToken(t)
			}
			return t, err
		}
	}
}

// WithFallbackTokens adds the [Client.AcceptedTokens] of a previous process, for use while the cluster
// refuses the token of [WithTokenFile] or [WithToken]. [Client.AttachSession] then works even if the
// token was replaced during an outage of its issuer. Malformed tokens are skipped, as refused ones are.
func WithFallbackTokens(tokens ...string) Option {
	malformed := func(token string) bool { return checkToken(token) != nil }
	tokens = slices.DeleteFunc(slices.Clone(tokens), malformed)
	return func(o *options) { o.fallbackTokens = tokens }
}

// checkToken validates an access token's syntax. Its errors never quote the input, which may be another
// secret.
func checkToken(token string) error {
	invalidRune := func(r rune) bool { return r <= ' ' || r > '~' }
	switch {
	case token == "":
		return errors.New("the access token is empty")
	case wire.IsJWT(token) && len(token) > wire.MaxJWT:
		return fmt.Errorf("the JWT has %d bytes, at most %d are allowed", len(token), wire.MaxJWT)
	case wire.IsJWT(token):
	case !strings.HasPrefix(token, wire.TokenPrefix),
		len(token) > wire.MaxToken,
		strings.ContainsFunc(token, invalidRune):
		return fmt.Errorf("malformed access token: expected one word that starts with %s, or a JWT; "+
			"create one with 'dlm rights token NAME'", wire.TokenPrefix)
	}
	return nil
}

const (
	tokenFileInterval = time.Second      // between reads of a file
	tokenFuncInterval = 10 * time.Second // between calls of a function, which may be expensive
)

// tokenFile caches the token in a file. While the file is unreadable or invalid, it keeps the
// previous token.
type tokenFile struct {
	name string

	mu       sync.Mutex
	lastRead time.Time
	token    string
}

// isRegular is false for a pipe, whose next read may block.
func (f *tokenFile) isRegular() bool {
	info, err := os.Stat(f.name)
	return err == nil && info.Mode().IsRegular()
}

func (f *tokenFile) read() (string, error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.token != "" && time.Since(f.lastRead).Abs() < tokenFileInterval && !f.isRegular() {
		return f.token, nil
	}
	f.lastRead = time.Now()
	b, err := textfile.Read(f.name)
	if err != nil && jwttext.Contains(f.name) {
		err = errors.New("expected the name of a file, but got a JWT")
	}
	token := strings.TrimSpace(string(b))
	if err == nil {
		if err = checkToken(token); err != nil {
			err = fmt.Errorf("%s: %w", f.name, err)
		}
	}
	switch {
	case err == nil:
		f.token = token
	case f.token == "":
		return "", err
	}
	return f.token, nil
}

// errPlaintext is the refusal to send a token over an unencrypted connection.
func errPlaintext(server string) error {
	return status.Errorf(codes.Unauthenticated,
		"refusing to send the access token to %s: the connection is not encrypted; "+
			"enable TLS by passing the servers' CA certificate to WithTLS or dlm --ca", server)
}

// isLoopback reports whether traffic to host stays on this machine.
func isLoopback(host string) bool {
	ip := net.ParseIP(host)
	return host == "" || strings.EqualFold(host, "localhost") || ip != nil && ip.IsLoopback()
}

// tokenFor returns the token for a raw TCP connection to addr, or "" if the client has none.
func (s tokenSource) tokenFor(ctx context.Context, addr string, encrypted bool) (string, error) {
	if s == nil {
		return "", nil
	}
	if host, _, _ := net.SplitHostPort(addr); !encrypted && !isLoopback(host) {
		return "", errPlaintext(addr)
	}
	token, err := s(ctx)
	if err != nil {
		return "", status.Errorf(codes.Unauthenticated, "cannot get the client's access token: %v", err)
	}
	return token, nil
}

// tokenCredentials sends the token with each call.
type tokenCredentials struct{ tokenSource }

func (t tokenCredentials) GetRequestMetadata(ctx context.Context, uri ...string) (map[string]string, error) {
	var info credentials.RequestInfo
	if i, ok := credentials.RequestInfoFromContext(ctx); ok {
		info = i
	}
	if credentials.CheckSecurityLevel(info.AuthInfo, credentials.PrivacyAndIntegrity) != nil {
		for _, to := range uri {
			if u, err := url.Parse(to); err != nil || !isLoopback(u.Hostname()) {
				return nil, errPlaintext(to)
			}
		}
	}
	token, err := t.tokenSource(ctx)
	if err != nil {
		return nil, status.Errorf(codes.Unauthenticated, "cannot get the client's access token: %v", err)
	}
	return map[string]string{"authorization": "Bearer " + token}, nil
}

// RequireTransportSecurity returns false because gRPC makes no exception for loopback connections.
// GetRequestMetadata does the check instead.
func (t tokenCredentials) RequireTransportSecurity() bool { return false }

// NewToken creates an access token that authenticates a client as the principal who. The cluster
// stores only the token's hash, so the token cannot be retrieved later. NewToken requires the
// operate permission.
func (c *Client) NewToken(ctx context.Context, who string) (token string, err error) {
	return c.newToken(ctx, who, "")
}

// NewExpiringToken is like [Client.NewToken], for a token that expires at the given time by the
// leader's clock; see [ErrTokenExpired]. The time is rounded down to a second.
func (c *Client) NewExpiringToken(ctx context.Context, who string, expires time.Time) (token string, err error) {
	date := expires.UTC().Format(time.RFC3339)
	if !expires.After(time.Now()) {
		return "", fmt.Errorf("client: create a token: %w: the expiry %s has passed", ErrInvalid, date)
	}
	return c.newToken(ctx, who, " "+acl.ExpiryMark+date)
}

// newToken creates an access token, and adds a line with its hash to the permissions. The suffix is
// appended to that line's comment.
func (c *Client) newToken(ctx context.Context, who, suffix string) (token string, err error) {
	if acl.IsWorkload(who) || jwttext.Contains(who) {
		return "", fmt.Errorf("client: create a token: %w: a client's name must not be a JWT or start with %s",
			ErrInvalid, acl.WorkloadPrefix)
	}
	var random [32]byte
	if _, err := rand.Read(random[:]); err != nil {
		return "", fmt.Errorf("client: cannot read random bytes: %w", err)
	}
	token = wire.TokenPrefix + base64.RawURLEncoding.EncodeToString(random[:])
	today := time.Now().UTC().Format(time.DateOnly)
	line := fmt.Sprintf("%s token %x # made %s%s\n", acl.Quote(who), sha256.Sum256([]byte(token)), today, suffix)
	return token, c.EditRights(ctx, func(text string) (string, error) {
		if text != "" && !strings.HasSuffix(text, "\n") {
			text += "\n"
		}
		return text + line, nil
	})
}

// WithdrawToken revokes access tokens. The first string names either a principal, to revoke all of its
// tokens, or one token by the first 8 or more hex digits of its hash. The second is the reason, which
// the affected clients see in their errors. A client with a revoked token keeps its locks and can
// release them. WithdrawToken returns [ErrNotFound] if no valid token matches. If the reason would make
// the permissions too large, it revokes the tokens without one.
func (c *Client) WithdrawToken(ctx context.Context, which, why string) (err error) {
	// If the permissions would exceed their size limit, retry without the reason: servers reserve
	// space to mark every token as revoked.
	for _, reason := range []string{why, ""} {
		err = c.EditRights(ctx, func(text string) (string, error) {
			text, found := acl.Withdraw(text, which, reason)
			if found == 0 {
				return "", fmt.Errorf("client: withdraw the access token of %q: %w: no valid token matches",
					jwttext.Redact(which), ErrNotFound)
			}
			return text, nil
		})
		if !errors.Is(err, ErrInvalid) {
			break
		}
	}
	return err
}
