package dlmtest_test

import (
	"context"
	"errors"
	"sync"
	"testing"
	"time"

	"dlm/client"
	"dlm/dlmtest"
)

const waitGrace = 5 * time.Second

// locker is what a Client and a Session have in common.
type locker interface {
	Lock(context.Context, string, ...client.LockOption) (*client.Lock, error)
	LockAll(context.Context, []string, ...client.LockOption) ([]*client.Lock, error)
	Do(context.Context, string, guarded, ...client.LockOption) error
	Lead(context.Context, string, guarded, ...client.LockOption) error
}

var acquires = map[string]func(context.Context, locker, client.LockOption) error{
	"Lock": func(ctx context.Context, l locker, wait client.LockOption) error {
		_, err := l.Lock(ctx, "l", wait)
		return err
	},
	"Reentrant": func(ctx context.Context, l locker, wait client.LockOption) error {
		_, err := l.Lock(ctx, "l", wait, client.Reentrant())
		return err
	},
	"LockAll": func(ctx context.Context, l locker, wait client.LockOption) error {
		_, err := l.LockAll(ctx, []string{"l", "m"}, wait)
		return err
	},
	"Do": func(ctx context.Context, l locker, wait client.LockOption) error {
		return l.Do(ctx, "l", nothing, wait)
	},
	"Lead": func(ctx context.Context, l locker, wait client.LockOption) error {
		return l.Lead(ctx, "l", nothing, wait)
	},
}

func usedClient(t *testing.T, server *dlmtest.Server, ttl time.Duration) *client.Client {
	c := server.Client(client.WithSession(client.WithTTL(ttl)))
	must(t, c.Do(t.Context(), "earlier", nothing))
	return c
}

// The call fails in time, and the grant that follows the partition is given back.
func TestLimitedWaitEndsInAnOutage(t *testing.T) {
	for who, prepare := range map[string]func(*testing.T, *dlmtest.Server) locker{
		"new client":       func(_ *testing.T, s *dlmtest.Server) locker { return s.Client() },
		"used client":      func(t *testing.T, s *dlmtest.Server) locker { return usedClient(t, s, time.Minute) },
		"expiring session": func(t *testing.T, s *dlmtest.Server) locker { return usedClient(t, s, 3*time.Second) },
		"own session":      func(t *testing.T, s *dlmtest.Server) locker { return openSession(t, s) },
	} {
		for method, acquire := range acquires {
			t.Run(who+"/"+method, func(t *testing.T) {
				inCluster(t, func(t *testing.T, server *dlmtest.Server) {
					l := prepare(t, server)
					ctx, cancel := context.WithTimeout(t.Context(), time.Hour)
					defer cancel()
					server.Cut()
					for _, wait := range []time.Duration{0, 0, 2 * time.Second} {
						began := time.Now()
						err := acquire(ctx, l, client.Wait(wait))
						wantDuration(t, "the call failed", began, wait+waitGrace, wait+waitGrace+time.Millisecond)
						if !errors.Is(err, client.ErrUnavailable) || errors.Is(err, context.DeadlineExceeded) {
							t.Errorf("got %v, want only ErrUnavailable", err)
						}
					}
					server.Mend()
					time.Sleep(5 * time.Second)
					mustLock(t, openSession(t, server), "l", client.Wait(0))
				})
			})
		}
	}
}

// The second call waits in the client, but only because the first gets no response.
func TestWaitBehindAnUnansweredCallFailsAsUnavailable(t *testing.T) {
	inCluster(t, func(t *testing.T, server *dlmtest.Server) {
		s := openSession(t, server)
		server.Crash()
		var calls sync.WaitGroup
		for range 2 {
			calls.Go(func() { wantError(t, s.Do(t.Context(), "l", nothing, client.Wait(time.Second)), client.ErrUnavailable) })
		}
		calls.Wait()
	})
}

func TestLimitedUpgradeEndsInAnOutage(t *testing.T) {
	inCluster(t, func(t *testing.T, server *dlmtest.Server) {
		l := mustLock(t, openSession(t, server), "l", client.Shared())
		server.Crash()
		err := l.Upgrade(t.Context(), client.Wait(time.Second))
		if !errors.Is(err, client.ErrUnavailable) || len(client.ServerErrors(err)) != 1 {
			t.Errorf("got %v, want ErrUnavailable with its cause", err)
		}
	})
}

func TestWaitGraceDoesNotLimitTheWork(t *testing.T) {
	inCluster(t, func(t *testing.T, server *dlmtest.Server) {
		must(t, server.Client().Do(t.Context(), "l", func(ctx context.Context, _ *client.Lock) error {
			time.Sleep(time.Minute)
			return ctx.Err()
		}, client.Wait(0)))
	})
}

func TestTryWithoutWaitGraceOutlastsAnOutage(t *testing.T) {
	inCluster(t, func(t *testing.T, server *dlmtest.Server) {
		c := server.Client(client.WithWaitGrace(0))
		must(t, c.Do(t.Context(), "earlier", nothing))
		server.Cut()
		time.AfterFunc(time.Minute, func() { server.Mend() })
		must(t, c.Do(t.Context(), "l", nothing, client.Wait(0)))
	})
}

// Cluster time stands still in the outage, so only the client can spare the next holder the lease.
func TestReleaseOutlastsALongOutage(t *testing.T) {
	for name, opts := range map[string][]client.LockOption{"awaited": nil, "background": {client.ReleaseInBackground()}} {
		t.Run(name, func(t *testing.T) {
			inCluster(t, func(t *testing.T, server *dlmtest.Server) {
				l := mustLock(t, openSession(t, server), "l", opts...)
				server.Crash()
				_ = l.Unlock(t.Context())
				time.Sleep(time.Hour)
				server.Restart()
				restarted := time.Now()
				mustLock(t, openSession(t, server), "l")
				wantDuration(t, "the next holder started", restarted, 0, 5*time.Second)
			})
		})
	}
}
