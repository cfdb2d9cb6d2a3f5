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

// runNightly is the recipe for scheduled jobs in docs/client.md.
func runNightly(ctx context.Context, c *client.Client, job func(context.Context) error) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	giveUp := time.AfterFunc(10*time.Second, cancel)
	defer giveUp.Stop()
	return c.Do(ctx, "nightly", func(ctx context.Context, _ *client.Lock) error {
		if !giveUp.Stop() {
			return context.Canceled // the grant came too late
		}
		return job(ctx)
	}, client.Wait(0), client.AtLeast(time.Minute))
}

// lasting returns a job that takes some time, and fails if it is cancelled meanwhile.
func lasting(d time.Duration) func(context.Context) error {
	return func(ctx context.Context) error {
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
		wantError(t, "the first machine", runNightly(t.Context(), server.Client(), lasting(30*time.Second)), nil)
		wantError(t, "the second", runNightly(t.Context(), server.Client(), lasting(0)), client.ErrNotAcquired)
	})
}

func TestScheduledJobCanBeCancelled(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := dlmtest.Start(t).Client()
		ctx, cancel := context.WithCancel(t.Context())
		time.AfterFunc(time.Minute, cancel)
		wantError(t, "the cancelled run", runNightly(ctx, c, lasting(time.Hour)), context.Canceled)
		wantError(t, "the next", runNightly(t.Context(), c, lasting(0)), nil)
	})
}

func TestScheduledJobDoesNotStartAfterAnOutage(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		server := dlmtest.Start(t)
		c := server.Client()
		wantError(t, "before the outage", runNightly(t.Context(), c, lasting(2*time.Minute)), nil)
		server.Cut()
		time.AfterFunc(time.Hour, func() { server.Mend() })
		wantError(t, "in the outage", runNightly(t.Context(), c, lasting(0)), context.Canceled)

		_, err := c.TryLock(t.Context(), "nightly")
		wantError(t, "a try without a deadline, which outlasts the outage", err, nil)
	})
}
