package client

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"dlm/client/engine"
)

// Do runs f under the named lock, as [Session.Do] does, in the client's own [Client.Session].
func (c *Client) Do(
	ctx context.Context, name string, f func(ctx context.Context, l *Lock) error, opts ...LockOption,
) error {
	lk, err := c.Lock(ctx, name, opts...)
	if err != nil {
		return err
	}
	return lk.do(ctx, f)
}

// Lead waits to become the leader and runs f, as [Session.Lead] does, in the client's own
// [Client.Session]. It returns after one term. Call it again to campaign again.
func (c *Client) Lead(
	ctx context.Context, name string, f func(ctx context.Context, l *Lock) error, opts ...LockOption,
) error {
	return c.Do(ctx, name, leading(f, opts), opts...)
}

// Lock is [Session.Lock] in the client's own [Client.Session].
func (c *Client) Lock(ctx context.Context, name string, opts ...LockOption) (*Lock, error) {
	return acquireManaged(ctx, c, opts, func(s *Session, opts []LockOption) (*Lock, error) {
		return s.Lock(ctx, name, opts...)
	})
}

// TryLock is [Session.TryLock] in the client's own [Client.Session].
func (c *Client) TryLock(ctx context.Context, name string, opts ...LockOption) (*Lock, error) {
	return c.Lock(ctx, name, append(opts[:len(opts):len(opts)], Wait(0))...)
}

// LockAll is [Session.LockAll] in the client's own [Client.Session].
func (c *Client) LockAll(ctx context.Context, names []string, opts ...LockOption) ([]*Lock, error) {
	return acquireManaged(ctx, c, opts, func(s *Session, opts []LockOption) ([]*Lock, error) {
		return s.LockAll(ctx, names, opts...)
	})
}

// Session returns the session of [Client.Do], [Client.Lead] and the client's Lock methods. The
// client opens it on first use, with the options of [WithSession], and opens another when it has
// ended. [Client.Close] closes it.
//
// The locks of a session that has ended are lost, and are never reacquired. A call that still waits
// for a lock queues again in the next session, unless an operator revoked its session. So it waits
// through an outage of any length, until its context is done.
func (c *Client) Session(ctx context.Context) (*Session, error) {
	attempt := c.managed.current(c)
	if !attempt.finished() {
		select {
		case <-attempt.done:
		case <-ctx.Done():
			return nil, c.callError(ctx, &request{what: describe("open session")}, engine.ErrAbandoned)
		}
	}
	return attempt.session, attempt.err
}

// acquireManaged repeats an acquire in each new session of the client, until one has a result.
func acquireManaged[T any](
	ctx context.Context, c *Client, opts []LockOption, acquire func(*Session, []LockOption) (T, error),
) (T, error) {
	var none T
	o, err := newLockOptions("", opts)
	if err != nil {
		return none, err
	}
	began := time.Now()
	for {
		s, err := c.Session(ctx)
		if err != nil {
			return none, err
		}
		got, err := acquire(s, waitingSince(began, o.acquire, opts))
		sessionEnded := errors.Is(err, ErrLost) && s.ctx.Err() != nil
		if !sessionEnded || errors.Is(err, ErrRevoked) {
			return got, err
		}
	}
}

// managedSession is the session that a client opens and replaces by itself.
type managedSession struct {
	opts []SessionOption

	mu     sync.Mutex
	latest *openAttempt // nil before the first use
	closed bool
}

// openAttempt is one open, whose result all callers share. It belongs to none of their contexts, so
// callers that give up neither fail the others nor cause further opens.
type openAttempt struct {
	cancel  context.CancelCauseFunc
	done    chan struct{} // closed when session and err are set
	session *Session
	err     error
}

func (a *openAttempt) finished() bool {
	select {
	case <-a.done:
		return true
	default:
		return false
	}
}

// usable reports whether the attempt has a live session, or may still get one.
func (a *openAttempt) usable() bool {
	return !a.finished() || a.err == nil && a.session.ctx.Err() == nil
}

// current returns the usable attempt, and starts one if necessary.
func (m *managedSession) current(c *Client) *openAttempt {
	m.mu.Lock()
	defer m.mu.Unlock()
	if !m.closed && m.latest != nil && m.latest.usable() {
		return m.latest
	}
	a := &openAttempt{done: make(chan struct{})}
	if m.closed {
		a.err = fmt.Errorf("client: open session: %w", ErrClosed)
		close(a.done)
		return a
	}
	ctx, cancel := context.WithCancelCause(context.Background())
	m.latest, a.cancel = a, cancel
	go func() {
		defer close(a.done)
		defer cancel(nil)
		a.session, a.err = c.OpenSession(ctx, m.opts...)
	}()
	return a
}

// stop ends an open in progress, and prevents further ones. It must precede the closing of the
// client's sessions, or their waiters would open another.
func (m *managedSession) stop() {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.closed = true
	if m.latest != nil {
		m.latest.cancel(ErrClosed)
		<-m.latest.done
	}
}
