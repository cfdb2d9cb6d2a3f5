package dlmtest_test

import (
	"errors"
	"fmt"
	"iter"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"dlm/client"
	"dlm/dlmtest"
)

// withPool runs a test with a session, and the pool "gpus" of four slots.
func withPool(t *testing.T, test func(*testing.T, *client.Client, *client.Session)) {
	synctest.Test(t, func(t *testing.T) {
		server := dlmtest.Start(t)
		c := server.Client()
		resizePool(t, c, "gpus", 4)
		test(t, c, openSession(t, server))
	})
}

func resizePool(t *testing.T, c *client.Client, pool string, size uint64) (rejected uint64) {
	t.Helper()
	rejected, err := c.SetPoolSize(t.Context(), pool, size)
	must(t, err)
	return rejected
}

func wantSlots(t *testing.T, l *client.Lock, want ...uint64) {
	t.Helper()
	if got := l.Slots(); !slices.Equal(got, want) {
		t.Errorf("%s: got the slots %v, want %v", l.Name(), got, want)
	}
}

func wantFailure(t *testing.T, got, want error) {
	t.Helper()
	if !errors.Is(got, want) {
		t.Errorf("got %v, want %v", got, want)
	}
}

func TestPoolFromDefinitionToRemoval(t *testing.T) {
	withPool(t, func(t *testing.T, c *client.Client, s *client.Session) {
		ctx, names := t.Context(), []string{"gpus", "rigs"}
		_, err := s.LockAll(ctx, names, client.Pool())
		wantFailure(t, err, client.ErrNotFound)
		resizePool(t, c, "rigs", 2)
		_, err = c.DisableSlot(ctx, "gpus", 0, "fan", client.PoolBy("ann"))
		must(t, err)
		both, err := s.LockAll(ctx, names, client.Pool(), client.Weight(2))
		must(t, err)
		wantSlots(t, both[0], 1, 2)
		wantSlots(t, both[1], 0, 1)

		p, err := c.GetPool(ctx, "gpus")
		must(t, err)
		if p.GetTaken() != 2 || p.SlotInService(0) || p.GetDisabled()[0].GetByLabel() != "ann" {
			t.Errorf("got the pool %v", p)
		}
		_, err = c.EnableSlot(ctx, "gpus", 0)
		must(t, err)
		wantSlots(t, mustLock(t, s, "gpus", client.Pool()), 0)

		wantFailure(t, c.RemovePool(ctx, "rigs"), client.ErrInUse)
		must(t, both[1].Unlock(ctx))
		must(t, c.RemovePool(ctx, "rigs"))
		_, err = c.GetPool(ctx, "rigs")
		wantFailure(t, err, client.ErrNotFound)
		_, err = c.GetPool(ctx, "")
		wantFailure(t, err, client.ErrInvalid)
	})
}

func TestPoolRefusesDowngrade(t *testing.T) {
	withPool(t, func(t *testing.T, c *client.Client, s *client.Session) {
		l := mustLock(t, s, "gpus", client.Pool(), client.Weight(2))
		must(t, l.Upgrade(t.Context()))
		resizePool(t, c, "gpus", 1)
		wantFailure(t, l.Downgrade(t.Context()), client.ErrPermits)
		if !l.Held() || l.Shared() {
			t.Error("the hold is no longer exclusive")
		}
		must(t, l.Downgrade(t.Context(), client.Pool()))
		wantSlots(t, l, 0)
	})
}

func TestPoolRejectsWaiterBehindOwnHold(t *testing.T) {
	for _, kind := range []client.LockOption{client.Pool(), client.Permits(4)} {
		withPool(t, func(t *testing.T, c *client.Client, s *client.Session) {
			mustLock(t, s, "gpus")
			failed := make(chan error)
			go func() {
				_, err := s.Lock(t.Context(), "gpus", kind, client.Weight(3), client.Wait(time.Minute))
				failed <- err
			}()
			time.Sleep(time.Second)
			if rejected := resizePool(t, c, "gpus", 2); rejected != 1 {
				t.Errorf("the change rejected %d waiters, want 1", rejected)
			}
			wantFailure(t, <-failed, client.ErrPermits)
		})
	}
}

func TestPoolChangeWakesWatch(t *testing.T) {
	withPool(t, func(t *testing.T, c *client.Client, _ *client.Session) {
		next, stop := iter.Pull2(c.Watch(t.Context(), "", 0))
		defer stop()
		if news, err, _ := next(); err != nil || len(news.Locks) != 0 {
			t.Fatalf("got %v and %v, want no lock in use", news, err)
		}
		resizePool(t, c, "gpus", 8)
		if news, err, _ := next(); err != nil || news.Locks[0].GetPool().GetSize() != 8 {
			t.Errorf("got %v and %v, want a pool of 8", news, err)
		}
	})
}

func TestPoolsInPages(t *testing.T) {
	withPool(t, func(t *testing.T, c *client.Client, s *client.Session) {
		const many = 501
		resizePool(t, c, "gpus", many)
		for i := range many {
			resizePool(t, c, fmt.Sprint("rigs/", i), 1)
			mustLock(t, s, "gpus", client.Pool(), client.Value(make([]byte, 4096)))
		}
		listed := 0
		for _, err := range c.Pools(t.Context(), "rigs/") {
			must(t, err)
			listed++
		}
		l, err := c.GetLock(t.Context(), "gpus")
		must(t, err)
		if listed != many || l.GetPool().GetTaken() != many {
			t.Errorf("got %d pools and %d taken slots, want %d of each", listed, l.GetPool().GetTaken(), many)
		}
	})
}
