package acquiring

import (
	"context"
	"errors"
	"fmt"
	"time"

	"dlm/client"
	"dlm/cmd/dlm/internal/explain"
	"dlm/cmd/dlm/internal/giveup"
	"dlm/cmd/dlm/internal/stdio"
)

// ReleaseTimeout bounds the release when dlm exits. After it, the lock is left to expire with its TTL.
const ReleaseTimeout = 3 * time.Second

// Release closes the lock's session, which releases the lock and acknowledges any revocation. A
// failure is only a warning, so that it does not hide the command's exit code.
func Release(l *client.Lock, timeout time.Duration) {
	ctx, cancel := context.WithTimeout(context.Background(), giveup.OnServer(timeout))
	defer cancel()
	if err := l.Session().Close(ctx); err != nil && !errors.Is(err, client.ErrLost) {
		fmt.Fprintf(stdio.Stderr, "dlm: cannot release the lock; it will expire with its TTL: %s\n", explain.Text(err))
	}
}

// reopenToKeep replaces a new session by one whose TTL covers the minimum hold time.
func reopenToKeep(
	ctx context.Context, s *client.Session, atLeast time.Duration, opts []client.SessionOption,
) (*client.Session, error) {
	ttl := atLeast + atLeast/10
	if ttl <= s.TTL() {
		return s, nil
	}
	_ = s.Close(ctx) // or else it expires
	return OpenWithCappedTTL(ctx, s.Client(), ttl, opts...)
}

// OpenWithCappedTTL opens a session with the given TTL, or with the cluster's max-ttl if that is
// shorter.
func OpenWithCappedTTL(
	ctx context.Context, c *client.Client, ttl time.Duration, opts ...client.SessionOption,
) (*client.Session, error) {
	with := func(ttl time.Duration) []client.SessionOption {
		return append(opts[:len(opts):len(opts)], client.WithTTL(ttl))
	}
	s, err := c.OpenSession(ctx, with(ttl)...)
	if !errors.Is(err, client.ErrInvalid) {
		return s, err
	}
	st, e := c.Status(ctx)
	if most := time.Duration(st.GetLimits().GetMaxTtlNanos()); e == nil && most > 0 && most < ttl {
		return c.OpenSession(ctx, with(most)...)
	}
	return s, err
}
