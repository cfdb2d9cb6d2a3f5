package dlmtest_test

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"dlm/client"
	"dlm/dlmtest"
)

type guarded = func(context.Context, *client.Lock) error

// runners are the ways to run a function under the lock "l".
var runners = map[string]func(context.Context, *client.Session, guarded, ...client.LockOption) error{
	"Do": func(ctx context.Context, s *client.Session, f guarded, opts ...client.LockOption) error {
		return s.Do(ctx, "l", f, opts...)
	},
	"Lead": func(ctx context.Context, s *client.Session, f guarded, opts ...client.LockOption) error {
		return s.Lead(ctx, "l", f, opts...)
	},
	"Do after a nested Do": func(ctx context.Context, s *client.Session, f guarded, opts ...client.LockOption) error {
		return s.Do(ctx, "l", func(ctx context.Context, l *client.Lock) error {
			nothing := func(context.Context, *client.Lock) error { return nil }
			return errors.Join(s.Do(ctx, "l", nothing, client.Reentrant()), f(ctx, l))
		}, opts...)
	},
	"Do after an upgrade": func(ctx context.Context, s *client.Session, f guarded, opts ...client.LockOption) error {
		return s.Do(ctx, "l", func(ctx context.Context, l *client.Lock) error {
			return errors.Join(l.Upgrade(ctx), f(ctx, l))
		}, append(opts, client.Shared())...)
	},
}

type holder struct {
	*testing.T
	server  *dlmtest.Server
	session *client.Session
	cancel  func()
}

// outage lets the holder's clock run while cluster time stands still. The holder then considers its
// lock lost, although the server would keep it.
func (h holder) outage(d time.Duration) {
	h.server.Crash()
	time.Sleep(d)
	h.server.Restart()
}

// However a hold ends, the next holder starts after the function has returned. It does not wait for
// the lease, unless the client is gone by then.
func TestNextHolderWaitsForFunction(t *testing.T) {
	const prompt, lease = 3 * time.Second, 30 * time.Second
	for ending, c := range map[string]struct {
		opts   []client.LockOption
		end    func(holder)
		stopIn time.Duration
		within time.Duration
		want   error
	}{
		"cancellation": {nil, func(h holder) { h.cancel() }, 10 * time.Second, prompt, context.Canceled},
		"revoked lock": {nil, func(h holder) { h.server.Revoke("l", "test") }, 10 * time.Second, prompt, client.ErrRevoked},
		"revoked session": {nil, func(h holder) {
			if err := h.server.Client().RevokeSession(h.Context(), h.session.ID()); err != nil {
				h.Error(err)
			}
		}, 10 * time.Second, prompt, client.ErrRevoked},
		"revoked, then closed": {nil, func(h holder) {
			h.server.Revoke("l", "test")
			_ = h.session.Close(h.Context())
		}, 10 * time.Second, prompt, client.ErrRevoked},
		"closed session": {nil, func(h holder) {
			if err := h.session.Close(h.Context()); err != nil {
				h.Error(err)
			}
		}, 10 * time.Second, prompt, client.ErrSessionClosed},
		"closed client, quick function": {nil, func(h holder) { _ = h.session.Client().Close() }, time.Second / 2, prompt, client.ErrSessionClosed},
		"closed client, slow function":  {nil, func(h holder) { _ = h.session.Client().Close() }, 10 * time.Second, lease, client.ErrSessionClosed},
		"client leaves":                 {nil, func(h holder) { h.session.Client().Leave() }, 10 * time.Second, lease, client.ErrClosed},
		"lease expires in the client":   {nil, func(h holder) { h.outage(lease) }, 18 * time.Second, prompt, client.ErrExpired},
		"hold limit expires in the client": {
			[]client.LockOption{client.HoldLimit(20 * time.Second)},
			func(h holder) { h.outage(19 * time.Second) }, 12 * time.Second, prompt, client.ErrHoldLimit,
		},
		"hold limit with a lock-delay expires in the client": {
			[]client.LockOption{client.HoldLimit(20 * time.Second), client.LockDelay(time.Second)},
			func(h holder) { h.outage(19 * time.Second) }, 12 * time.Second, prompt, client.ErrHoldLimit,
		},
	} {
		for runner, run := range runners {
			t.Run(ending+"/"+runner, func(t *testing.T) {
				synctest.Test(t, func(t *testing.T) {
					server := dlmtest.Start(t)
					ctx, cancel := context.WithCancel(t.Context())
					defer cancel()
					h := holder{t, server, openSession(t, server), cancel}
					returned, result := make(chan time.Time, 1), make(chan error, 1)
					go func() {
						result <- run(ctx, h.session, func(ctx context.Context, _ *client.Lock) error {
							<-ctx.Done()
							time.Sleep(c.stopIn)
							returned <- time.Now()
							return context.Cause(ctx)
						}, c.opts...)
					}()
					time.Sleep(time.Second)
					c.end(h)
					if _, err := openSession(t, server).Lock(t.Context(), "l"); err != nil {
						t.Error(err)
					}
					started := time.Now()
					if gap := started.Sub(<-returned); gap < 0 || gap > c.within {
						t.Errorf("the next holder started %v after the function had returned, want 0 to %v", gap, c.within)
					}
					if err := <-result; !errors.Is(err, c.want) {
						t.Errorf("got %v, want %v", err, c.want)
					}
				})
			})
		}
	}
}

// A function that closes its own session does not wait for itself, whichever context it uses.
func TestCloseInsideFunction(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		server := dlmtest.Start(t)
		s, began := openSession(t, server), time.Now()
		err := s.Do(t.Context(), "l", func(context.Context, *client.Lock) error { return s.Close(t.Context()) })
		if !errors.Is(err, client.ErrSessionClosed) {
			t.Errorf("got %v, want ErrSessionClosed", err)
		}
		if _, err := openSession(t, server).Lock(t.Context(), "l"); err != nil || time.Since(began) > 2*time.Second {
			t.Errorf("the next holder waited %v (error: %v)", time.Since(began), err)
		}
	})
}
