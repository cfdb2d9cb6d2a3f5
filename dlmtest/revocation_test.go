package dlmtest_test

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"dlm/client"
	"dlm/dlmtest"
)

// revocations are the ways in which an operator takes the lock "l" from a session.
var revocations = map[string]func(context.Context, *client.Client, *client.Session, ...client.RevokeOption) error{
	"lock": func(ctx context.Context, c *client.Client, _ *client.Session, opts ...client.RevokeOption) error {
		_, err := c.Revoke(ctx, "l", opts...)
		return err
	},
	"session": func(ctx context.Context, c *client.Client, s *client.Session, opts ...client.RevokeOption) error {
		return c.RevokeSession(ctx, s.ID(), opts...)
	},
}

func wantDuration(t *testing.T, what string, since time.Time, least, most time.Duration) {
	t.Helper()
	if took := time.Since(since); took < least || took > most {
		t.Errorf("%s after %v, want %v to %v", what, took, least, most)
	}
}

func TestRevokedLockPassesOnWhenItsHolderHasStopped(t *testing.T) {
	const work = 5 * time.Second
	unlock := func(ctx context.Context, l *client.Lock) { _ = l.Unlock(ctx) }
	for how, c := range map[string]struct {
		opts []client.LockOption
		stop func(context.Context, *client.Lock)
	}{
		"Unlock":            {nil, unlock},
		"in the background": {[]client.LockOption{client.ReleaseInBackground()}, unlock},
		"HandOver":          {nil, func(ctx context.Context, l *client.Lock) { _, _ = l.HandOver(ctx, 1) }},
		"Session.Close":     {nil, func(ctx context.Context, l *client.Lock) { _ = l.Session().Close(ctx) }},
		"Client.Close":      {nil, func(_ context.Context, l *client.Lock) { _ = l.Session().Client().Close() }},
	} {
		for what, revoke := range revocations {
			t.Run(what+"/"+how, func(t *testing.T) {
				inCluster(t, func(t *testing.T, server *dlmtest.Server) {
					holder, next := openSession(t, server), openSession(t, server)
					l := mustLock(t, holder, "l", c.opts...)
					began := time.Now()
					must(t, revoke(t.Context(), next.Client(), holder))
					time.AfterFunc(work, func() { c.stop(t.Context(), l) })
					mustLock(t, next, "l")
					wantDuration(t, "the next holder started", began, work, work+time.Second)
				})
			})
		}
	}
}

// Neither the end of a Do nor a repeated Unlock speaks for another caller of the hold.
func TestRevokedLockWaitsForAllOfItsCallers(t *testing.T) {
	for what, revoke := range revocations {
		t.Run(what, func(t *testing.T) {
			inCluster(t, func(t *testing.T, server *dlmtest.Server) {
				holder, next := openSession(t, server), openSession(t, server)
				slow, quick := mustLock(t, holder, "l"), mustLock(t, holder, "l", client.Reentrant())
				began := time.Now()
				wantError(t, holder.Do(t.Context(), "l", func(ctx context.Context, _ *client.Lock) error {
					must(t, revoke(t.Context(), next.Client(), holder))
					<-ctx.Done()
					return nil
				}, client.Reentrant()), client.ErrRevoked)
				for range 2 {
					wantError(t, quick.Unlock(t.Context()), client.ErrRevoked)
				}
				time.AfterFunc(5*time.Second, func() { _ = slow.Unlock(t.Context()) })
				mustLock(t, next, "l")
				wantDuration(t, "the next holder started", began, 5*time.Second, 6*time.Second)
			})
		})
	}
}

func TestForgottenUnlockShutsTheClientOutForOneTTL(t *testing.T) {
	for what, revoke := range revocations {
		t.Run(what, func(t *testing.T) {
			inCluster(t, func(t *testing.T, server *dlmtest.Server) {
				c := managedClient(server)
				l, err := c.Lock(t.Context(), "l")
				must(t, err)
				began := time.Now()
				must(t, revoke(t.Context(), server.Client(), l.Session()))
				<-l.Context().Done()
				synctest.Wait()
				_, err = c.Lock(t.Context(), "l", client.Wait(time.Minute))
				must(t, err)
				wantDuration(t, "the client had the lock again", began, managedTTL*2/3, managedTTL+time.Second)
			})
		})
	}
}

func TestConfirmByHandHasNoTimeLimit(t *testing.T) {
	inCluster(t, func(t *testing.T, server *dlmtest.Server) {
		s, err := server.Client().OpenSession(t.Context(), client.WithConfirmByHand())
		must(t, err)
		l := mustLock(t, s, "l")
		server.Revoke("l", "test")
		_, err = s.Lock(t.Context(), "l", client.Wait(5*s.TTL()))
		wantError(t, err, client.ErrWaitTimeout)
		wantError(t, l.Unlock(t.Context()), client.ErrRevoked)
		mustLock(t, s, "l", client.Wait(0))
	})
}

// The holder is cut off, and its function returns before it can have heard of the revocation.
func TestFunctionFailsIfOnlyItsReleaseShowsTheLoss(t *testing.T) {
	for what, revoke := range revocations {
		for runner, run := range runners {
			t.Run(what+"/"+runner, func(t *testing.T) {
				inCluster(t, func(t *testing.T, server *dlmtest.Server) {
					holder, operator := openSession(t, server), server.Client()
					wantError(t, run(t.Context(), holder, func(_ context.Context, l *client.Lock) error {
						server.Cut(holder.Client())
						must(t, revoke(t.Context(), operator, holder, client.RevokeNow()))
						must(t, l.Err())
						time.AfterFunc(time.Second, func() { server.Mend() })
						return nil
					}), client.ErrRevoked)
				})
			})
		}
	}
}

// The work ended within its lease, so it does not matter that the release gets no response in time.
func TestFinishedFunctionSucceedsInAnOutage(t *testing.T) {
	inCluster(t, func(t *testing.T, server *dlmtest.Server) {
		must(t, managedClient(server).Do(t.Context(), "l", func(context.Context, *client.Lock) error {
			server.Crash()
			return nil
		}))
	})
}

func TestLeadReportsThatItEndedTheWork(t *testing.T) {
	for name, result := range map[string]error{"nil": nil, "the context's error": context.Canceled} {
		t.Run(name, func(t *testing.T) {
			inCluster(t, func(t *testing.T, server *dlmtest.Server) {
				err := managedClient(server).Lead(t.Context(), "l", func(ctx context.Context, _ *client.Lock) error {
					<-ctx.Done()
					return result
				}, client.HoldLimit(time.Minute))
				wantError(t, err, client.ErrLeadEnds)
				wantError(t, err, client.ErrLost)
				if result != nil {
					wantError(t, err, result)
				}
			})
		})
	}
}
