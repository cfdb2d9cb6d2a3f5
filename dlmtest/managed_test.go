package dlmtest_test

import (
	"context"
	"errors"
	"fmt"
	"os"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	dlmv1 "dlm/api/dlm/v1"
	"dlm/client"
	"dlm/dlmtest"
)

const managedTTL = 10 * time.Second

func managedClient(server *dlmtest.Server) *client.Client {
	return server.Client(client.WithSession(client.WithTTL(managedTTL)))
}

func sessionsOf(t *testing.T, c *client.Client) (all []client.SessionInfo) {
	t.Helper()
	for s, err := range c.Sessions(t.Context()) {
		must(t, err)
		all = append(all, s)
	}
	return all
}

func wantError(t *testing.T, err, want error) {
	t.Helper()
	if !errors.Is(err, want) {
		t.Errorf("got %v, want %v", err, want)
	}
}

// An outage longer than the TTL ends the holds. Waiters and later calls go on in a new session.
func TestClientOutlivesItsSession(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		server := dlmtest.Start(t)
		c := managedClient(server)
		var calls sync.WaitGroup
		terms := 0
		calls.Go(func() {
			wantError(t, c.Lead(t.Context(), "l", func(ctx context.Context, _ *client.Lock) error {
				terms++
				<-ctx.Done()
				return context.Cause(ctx)
			}), client.ErrLeadEnds)
		})
		synctest.Wait()
		held, err := c.Lock(t.Context(), "held")
		must(t, err)
		calls.Go(func() { wantError(t, c.Do(t.Context(), "held", nothing), nil) })
		synctest.Wait()

		server.Crash()
		time.Sleep(10 * managedTTL)
		wantError(t, held.Err(), client.ErrExpired)
		brief, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		wantError(t, c.Do(brief, "l", nothing), client.ErrUnavailable)
		server.Restart()

		calls.Wait()
		must(t, c.Lead(t.Context(), "l", nothing))
		time.Sleep(2 * managedTTL)
		if n := len(sessionsOf(t, c)); n != 1 || terms != 1 || held.Held() {
			t.Errorf("%d sessions, %d terms, and the lost lock is held: %v", n, terms, held.Held())
		}
	})
}

func TestCallersShareOneOpen(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		server := dlmtest.Start(t)
		c := managedClient(server)
		server.Cut(c)
		var calls sync.WaitGroup
		brief, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		calls.Go(func() { wantError(t, c.Do(brief, "l", nothing), context.DeadlineExceeded) }) // starts the open
		synctest.Wait()
		inside := make(chan struct{}, 1)
		for range 20 {
			calls.Go(func() {
				wantError(t, c.Do(t.Context(), "l", func(context.Context, *client.Lock) error {
					select {
					case inside <- struct{}{}:
					default:
						return errors.New("two goroutines have the lock")
					}
					time.Sleep(time.Second)
					<-inside
					return nil
				}), nil)
			})
		}
		time.Sleep(2 * time.Second)
		server.Mend(c)
		calls.Wait()
		if n := len(sessionsOf(t, c)); n != 1 {
			t.Errorf("%d sessions", n)
		}
	})
}

func TestWaitCountsAcrossSessions(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		server := dlmtest.Start(t)
		mustLock(t, openSession(t, server), "l")
		c, began := managedClient(server), time.Now()
		s, err := c.Session(t.Context())
		must(t, err)
		result := make(chan error)
		go func() { result <- c.Do(t.Context(), "l", nothing, client.Wait(time.Minute)) }()
		server.Expire(s)
		wantError(t, <-result, client.ErrWaitTimeout)
		if waited := time.Since(began); waited < time.Minute || waited > time.Minute+time.Second {
			t.Errorf("waited %v", waited)
		}
	})
}

// Revoking a session is how an operator ends its waits, for example in a deadlock.
func TestRevokedSessionFailsOnlyItsWaiters(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		server := dlmtest.Start(t)
		mustLock(t, openSession(t, server), "l")
		c := managedClient(server)
		s, err := c.Session(t.Context())
		must(t, err)
		result := make(chan error)
		go func() { result <- c.Do(t.Context(), "l", nothing) }()
		synctest.Wait()
		must(t, server.Client().RevokeSession(t.Context(), s.ID()))
		wantError(t, <-result, client.ErrRevoked)
		_, err = c.LockAll(t.Context(), []string{"a", "b"})
		must(t, err)
		_, err = c.TryLock(t.Context(), "a")
		wantError(t, err, client.ErrNotAcquired)
	})
}

// synctest fails the test if a goroutine is left.
func TestCloseEndsTheClientsSession(t *testing.T) {
	for _, opening := range []bool{false, true} {
		synctest.Test(t, func(t *testing.T) {
			server := dlmtest.Start(t)
			other := openSession(t, server)
			mustLock(t, other, "l")
			c := managedClient(server)
			if opening {
				server.Cut(c)
			}
			result := make(chan error)
			go func() { result <- c.Do(context.Background(), "l", nothing) }()
			time.Sleep(time.Second)
			must(t, c.Close())
			wantError(t, <-result, client.ErrClosed)
			wantError(t, c.Do(t.Context(), "free", nothing), client.ErrClosed)
			if n := len(sessionsOf(t, other.Client())); n != 1 {
				t.Errorf("%d sessions are left", n)
			}
		})
	}
}

func TestDefaultLabel(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := dlmtest.Start(t).Client()
		must(t, c.Do(t.Context(), "l", nothing))
		got := sessionsOf(t, c)[0].GetLabel()
		if !strings.HasPrefix(got, "dlmtest.test ") || !strings.HasSuffix(got, fmt.Sprint(" pid ", os.Getpid())) {
			t.Errorf("the label is %q", got)
		}
		must(t, c.SetLimits(t.Context(), &dlmv1.Limits{TextBytes: 1}))
		_, err := c.OpenSession(t.Context())
		must(t, err)
		_, err = c.OpenSession(t.Context(), client.WithLabel("chosen"))
		wantError(t, err, client.ErrInvalid)
		_, err = c.OpenSession(t.Context(), client.WithTTL(time.Millisecond))
		wantError(t, err, client.ErrInvalid)
	})
}
