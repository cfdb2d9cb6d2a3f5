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
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/credentials"
	"google.golang.org/grpc/status"

	"dlm/internal/acl"
	"dlm/internal/textfile"
	"dlm/wire"
)

// secret reads the access token by which the client says who it is. nil: it has none.
type secret func(ctx context.Context) (string, error)

// WithTokenFile authenticates the client with the access token in file, instead of with a
// certificate. Create a token with 'dlm rights token'. The client sends it only to the local
// machine or over TLS; use [WithTLS], which then needs no client certificate.
//
// The client reads the file every second. When the token changes, it moves its sessions to a new
// connection, so a token can be replaced by another of the same name without losing a lock.
func WithTokenFile(file string) Option {
	return func(o *options) {
		f := &tokenFile{name: file}
		if _, err := f.read(); err != nil {
			o.err = cmp.Or(o.err, fmt.Errorf("client: access token: %w: %w", ErrInvalid, err))
			return
		}
		o.encryption.token = func(context.Context) (string, error) { return f.read() }
		o.tokenEvery = lookEvery
	}
}

// WithToken is like [WithTokenFile] but gets the token from a function. The client calls it for
// each new connection and each gRPC call, and every ten seconds to notice a new token.
func WithToken(token func() (string, error)) Option {
	return func(o *options) {
		o.tokenEvery = askEvery
		o.encryption.token = func(ctx context.Context) (string, error) {
			var t string
			var err error
			done := make(chan struct{})
			go func() {
				defer close(done)
				t, err = token()
			}()
			select {
			case <-done:
			case <-ctx.Done(): // it may take as long as it likes, and Close does not wait for it
				return "", context.Cause(ctx)
			}
			if err == nil {
				err = checkToken(t)
			}
			return t, err
		}
	}
}

// checkToken never says what it has found: that may be another secret.
func checkToken(token string) error {
	switch {
	case token == "":
		return errors.New("the access token is empty")
	case !strings.HasPrefix(token, wire.TokenPrefix) || len(token) > wire.MaxToken || strings.ContainsFunc(token, func(r rune) bool { return r <= ' ' || r > '~' }):
		return fmt.Errorf("malformed access token: expected one word that starts with %s; create one with 'dlm rights token NAME'", wire.TokenPrefix)
	}
	return nil
}

const (
	lookEvery = time.Second      // bounds how often a file is read
	askEvery  = 10 * time.Second // between calls of a function, which may be expensive
)

// onChange returns a secret that calls changed whenever s returns another token than before.
func (s secret) onChange(changed func()) secret {
	var last atomic.Pointer[string]
	return func(ctx context.Context) (string, error) {
		token, err := s(ctx)
		if err == nil {
			if before := last.Swap(&token); before != nil && *before != token {
				changed()
			}
		}
		return token, err
	}
}

// followToken makes the client reconnect when its token changes. It returns the secret for new
// connections, and a function that polls it until the client has ended.
func (c *Client) followToken(s secret, every time.Duration) (followed secret, poll func()) {
	followed = s.onChange(func() {
		c.post(taskFunc(func(l *loop, now time.Duration) {
			c.log.Info("dlm: the access token has changed")
			l.engine.CredentialsChanged(now)
		}))
	})
	return followed, func() {
		ctx, cancel := context.WithCancel(context.Background())
		go func() {
			<-c.ended
			cancel()
		}()
		for {
			select {
			case <-time.After(every):
				_, _ = followed(ctx) // the next connection reports an error
			case <-ctx.Done():
				return
			}
		}
	}
}

// tokenFile has the token that a file holds now, and if it cannot be read, the one that it held before.
type tokenFile struct {
	name string

	mu     sync.Mutex
	looked time.Time
	token  string
}

func (f *tokenFile) read() (string, error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.token != "" && time.Since(f.looked).Abs() < lookEvery {
		return f.token, nil
	}
	f.looked = time.Now()
	b, err := textfile.Read(f.name)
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

// errExposed keeps a token from a connection that others can read.
func errExposed(server string) error {
	return status.Errorf(codes.Unauthenticated, "refusing to send the access token to %s: the connection is not encrypted; "+
		"enable TLS by passing the servers' CA certificate to WithTLS or dlm --ca", server)
}

// onThisMachine says whether what is sent to a host stays here.
func onThisMachine(host string) bool {
	ip := net.ParseIP(host)
	return host == "" || strings.EqualFold(host, "localhost") || ip != nil && ip.IsLoopback()
}

// showTo returns the token for a raw TCP connection to addr, or "" if the client has none.
func (s secret) showTo(ctx context.Context, addr string, encrypted bool) (string, error) {
	if s == nil {
		return "", nil
	}
	if host, _, _ := net.SplitHostPort(addr); !encrypted && !onThisMachine(host) {
		return "", errExposed(addr)
	}
	token, err := s(ctx)
	if err != nil {
		return "", status.Errorf(codes.Unauthenticated, "cannot get the client's access token: %v", err)
	}
	return token, nil
}

// tokenForGRPC sends the token with each call.
type tokenForGRPC struct{ secret }

func (t tokenForGRPC) GetRequestMetadata(ctx context.Context, uri ...string) (map[string]string, error) {
	var info credentials.RequestInfo
	if i, ok := credentials.RequestInfoFromContext(ctx); ok {
		info = i
	}
	if credentials.CheckSecurityLevel(info.AuthInfo, credentials.PrivacyAndIntegrity) != nil {
		for _, to := range uri {
			if u, err := url.Parse(to); err != nil || !onThisMachine(u.Hostname()) {
				return nil, errExposed(to)
			}
		}
	}
	token, err := t.secret(ctx)
	if err != nil {
		return nil, status.Errorf(codes.Unauthenticated, "cannot get the client's access token: %v", err)
	}
	return map[string]string{"authorization": "Bearer " + token}, nil
}

// RequireTransportSecurity is asked by gRPC, which knows nothing of connections within a machine.
func (t tokenForGRPC) RequireTransportSecurity() bool { return false }

// NewToken creates an access token that authenticates a client as the principal who. The cluster
// stores only the token's hash, so the token cannot be retrieved later. NewToken requires the
// operate permission.
func (c *Client) NewToken(ctx context.Context, who string) (token string, err error) {
	var random [32]byte
	if _, err := rand.Read(random[:]); err != nil {
		return "", fmt.Errorf("client: cannot read random bytes: %w", err)
	}
	token = wire.TokenPrefix + base64.RawURLEncoding.EncodeToString(random[:])
	line := fmt.Sprintf("%s token %x # made %s\n", acl.Quote(who), sha256.Sum256([]byte(token)), time.Now().UTC().Format(time.DateOnly))
	return token, c.changeRights(ctx, func(text string) (string, error) {
		if text != "" && !strings.HasSuffix(text, "\n") {
			text += "\n"
		}
		return text + line, nil
	})
}

// WithdrawToken revokes access tokens. The argument which is either a principal, to revoke all of
// its tokens, or the first 8 or more hex digits of one token's hash. A client with a revoked token
// keeps its locks and can release them, and its errors include why. WithdrawToken returns
// [ErrNotFound] if no valid token matches. If the permissions have no room for why, it revokes the
// tokens without a reason.
func (c *Client) WithdrawToken(ctx context.Context, which, why string) (err error) {
	// Servers always leave room for the bare mark. Those of earlier releases need the comment's.
	for _, how := range []acl.Withdrawal{{Why: why}, {}, {DropComment: true}} {
		err = c.changeRights(ctx, func(text string) (string, error) {
			text, found := acl.Withdraw(text, which, how)
			if found == 0 {
				return "", fmt.Errorf("client: withdraw the access token of %q: %w: no valid token matches", which, ErrNotFound)
			}
			return text, nil
		})
		if !errors.Is(err, ErrInvalid) {
			break
		}
	}
	return err
}

// changeRights changes the text of the rights. Others may do so at the same time.
func (c *Client) changeRights(ctx context.Context, change func(string) (string, error)) error {
	for tries := 1; ; tries++ {
		now, err := c.Rights(ctx)
		if err != nil {
			return err
		}
		text, err := change(now.GetText())
		if err != nil {
			return err
		}
		err = c.SetRights(ctx, now.GetVersion(), text)
		if !errors.Is(err, ErrNotFound) || tries == 10 {
			return err
		}
	}
}
