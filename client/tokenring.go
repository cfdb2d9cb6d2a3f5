package client

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"dlm/client/engine"
	"dlm/internal/refusal"
	"dlm/wire"
)

// tokenRing holds the client's current and earlier access tokens, which the engine knows only by version
// numbers. The source is the application's token file or function. The ring belongs to the loop.
type tokenRing struct {
	byVersion map[int]string // lacks the newest until the source has been read
	newest    int
	refusal   error // the latest refusal of the newest token, until that token is accepted
}

// newTokenRing gives the fallback tokens the versions from 0 up, and the client's own first token the
// next one, as engine.Config.EarlierCredentials expects.
func newTokenRing(fallbacks []string) tokenRing {
	ring := tokenRing{byVersion: map[int]string{}, newest: len(fallbacks)}
	for version, token := range fallbacks {
		ring.byVersion[version] = token
	}
	return ring
}

// tokenFor returns the token for a dial, or "" if the source must be asked. A client with a session
// reuses its JWT instead of waiting for the source, which may depend on the issuer being up.
func (r *tokenRing) tokenFor(d engine.Dial) string {
	token := r.byVersion[d.Credentials]
	if d.Reread || d.Credentials == r.newest && !wire.IsJWT(token) {
		return ""
	}
	return token
}

// setToken records the token that the source has returned, as a new version if it has changed.
func (l *loop) setToken(now time.Duration, token string) {
	ring := &l.tokens
	if before, known := ring.byVersion[ring.newest]; known && before != token {
		l.c.log.Info("dlm: the access token has changed")
		l.engine.CredentialsChanged(now)
		accepted := l.engine.AcceptedCredentials()
		for _, cn := range l.conns {
			accepted = append(accepted, cn.tokenVersion) // it may yet be accepted
		}
		maps.DeleteFunc(ring.byVersion, func(version int, _ string) bool { return !slices.Contains(accepted, version) })
		ring.newest++
		ring.refusal = nil
	}
	ring.byVersion[ring.newest] = token
}

// connKey is the context key of the *conn that is being dialed.
type connKey struct{}

// presentToken returns the token that the engine has chosen for a connection. In all other cases it
// asks the application's source, and tells the engine of a change.
func (c *Client) presentToken(ctx context.Context) (string, error) {
	cn, _ := ctx.Value(connKey{}).(*conn)
	if cn != nil && cn.token != "" {
		return cn.token, nil
	}
	token, err := c.token(ctx)
	if err != nil {
		return "", err
	}
	c.onLoop(func(l *loop, now time.Duration) {
		l.setToken(now, token)
		if cn != nil {
			cn.tokenVersion = l.tokens.newest
			l.engine.PresentsNewest(cn.id)
		}
	})
	return token, nil
}

// pollToken looks for a new token until the client is closed.
func (c *Client) pollToken(every time.Duration) {
	ctx, cancel := context.WithCancel(context.Background())
	go func() {
		<-c.stopped
		cancel()
	}()
	for {
		select {
		case <-time.After(every):
			_, _ = c.presentToken(ctx) // after an error, the previous token stays in use
		case <-ctx.Done():
			return
		}
	}
}

// reportEnd tells the engine that a connection has ended. It returns whether that server has rejected
// all of the client's credentials, and the error for the application.
func (l *loop) reportEnd(cn *conn, err error, now time.Duration) (authFailed bool, why error) {
	cause, detail := classify(err)
	if l.c.token == nil || cause != CauseCredentials && cause != CauseNotReady {
		l.engine.Disconnected(now, cn.id)
		return isAuthFailure(err), err
	}
	if cluster, marked := refusal.Unused(err); marked {
		l.engine.Unused(now, cn.id, cluster)
	}
	ring := &l.tokens
	switch {
	case cn.tokenVersion == ring.newest:
		wasLinked := l.engine.Linked()
		if wasLinked && ring.refusal == nil && !slices.Contains(l.engine.AcceptedCredentials(), ring.newest) {
			l.c.log.Warn("dlm: the new access token is refused; still using the previous one", "why", detail)
		}
		ring.refusal = err
	case ring.refusal != nil && cause == CauseCredentials:
		err = ring.refusal // the application knows only the newest token
	}
	return l.engine.Refused(now, cn.id, cause == CauseCredentials), err
}

// doWithToken runs a call to completion. If the call is denied because the access token has expired, it
// repeats the call for as long as the engine expects a newer token to be accepted.
func (c *Client) doWithToken(ctx context.Context, op operation) (engine.Completion, error) {
	first := c.now()
	for last, reread := first, false; ; last, reread = c.now(), true {
		d, err := c.doOnce(ctx, op)
		if denial, isResult := d.Err.(*Error); !isResult || !errors.Is(denial, ErrTokenExpired) {
			return d, err
		}
		if !reread {
			if _, failed := c.presentToken(ctx); failed != nil {
				return d, fmt.Errorf("%w; cannot get a new token: %w", err, failed)
			}
		}
		var pause time.Duration
		var retry bool
		c.onLoop(func(l *loop, now time.Duration) {
			pause, retry = l.engine.RetryExpired(now, first, last)
			err = l.withTokenRefusal(err)
		})
		if !retry {
			return d, err
		}
		select {
		case <-time.After(pause):
		case <-ctx.Done():
			return d, fmt.Errorf("%w: %w", err, causeOf(ctx))
		}
	}
}

// withTokenRefusal adds the server's refusal of the newest token to an error, if that token is still not
// accepted.
func (l *loop) withTokenRefusal(err error) error {
	if l.tokens.refusal == nil || slices.Contains(l.engine.AcceptedCredentials(), l.tokens.newest) {
		return err
	}
	_, detail := classify(l.tokens.refusal)
	return fmt.Errorf("%w (the new token is not accepted: %s)", err, detail)
}

// AcceptedTokens returns the tokens that the client's sessions may have last used, the likeliest
// first. They are secrets. Pass them to [WithFallbackTokens] in the process that attaches to those
// sessions next. AcceptedTokens also works after [Client.Leave].
func (c *Client) AcceptedTokens() (tokens []string) {
	l := c.loop
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, version := range l.engine.AcceptedCredentials() {
		if token := l.tokens.byVersion[version]; token != "" && !slices.Contains(tokens, token) {
			tokens = append(tokens, token)
		}
	}
	return tokens
}
