package docs

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"dlm/client"
	"dlm/dlmtest"
)

type lockedJob = func(context.Context, *client.Lock) error

// tick is the recipe for scheduled jobs in docs/client.md.
func tick(ctx context.Context, c *client.Client, job lockedJob) error {
	return c.Do(ctx, "nightly", job, client.Wait(0), client.AtLeast(time.Minute))
}

// lasting returns a job that takes some time, and fails if it is cancelled meanwhile.
func lasting(d time.Duration) lockedJob {
	return func(ctx context.Context, _ *client.Lock) error {
		time.Sleep(d)
		return ctx.Err()
	}
}

func wantError(t *testing.T, what string, got, want error) {
	t.Helper()
	if !errors.Is(got, want) {
		t.Errorf("%s: got %v, want %v", what, got, want)
	}
}

func TestScheduledJobRunsOnceAndToItsEnd(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		server := dlmtest.Start(t)
		wantError(t, "the first machine", tick(t.Context(), server.Client(), lasting(30*time.Second)), nil)
		wantError(t, "the second", tick(t.Context(), server.Client(), lasting(0)), client.ErrNotAcquired)
	})
}

func TestScheduledJobCanBeCancelled(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := dlmtest.Start(t).Client()
		ctx, cancel := context.WithCancel(t.Context())
		time.AfterFunc(time.Minute, cancel)
		wantError(t, "the cancelled run", tick(ctx, c, lasting(time.Hour)), context.Canceled)
		wantError(t, "the next", tick(t.Context(), c, lasting(0)), nil)
	})
}

func TestScheduledJobDoesNotStartAfterAnOutage(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		server := dlmtest.Start(t)
		c := server.Client()
		wantError(t, "before the outage", tick(t.Context(), c, lasting(2*time.Minute)), nil)
		server.Cut()
		time.AfterFunc(time.Hour, func() { server.Mend() })
		wantError(t, "in the outage", tick(t.Context(), c, lasting(0)), client.ErrUnavailable)
	})
}
