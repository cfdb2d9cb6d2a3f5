package client

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"
	"time"
)

func TestBackgroundPairTakesOneRoundTrip(t *testing.T) {
	const rtt, pairs = 30 * time.Millisecond, 10
	nothing := func(context.Context, *Lock) error { return nil }
	for name, pair := range map[string]func(ctx context.Context, c *Client, i int) error{
		"two names": func(ctx context.Context, c *Client, i int) error {
			return c.Do(ctx, []string{"a", "b"}[i%2], nothing, ReleaseInBackground())
		},
		"a try of one name": func(ctx context.Context, c *Client, _ int) error {
			return c.Do(ctx, "a", nothing, ReleaseInBackground(), Wait(0))
		},
		"a reentrant try": func(ctx context.Context, c *Client, _ int) error {
			return c.Do(ctx, "a", nothing, ReleaseInBackground(), Wait(0), Reentrant())
		},
	} {
		synctest.Test(t, func(t *testing.T) {
			f := newFakeCluster(t)
			c := f.client()
			defer c.Close()
			if _, err := c.Session(t.Context()); err != nil {
				t.Fatal(err)
			}
			f.setSlow(rtt)
			began := time.Now()
			for i := range pairs {
				if err := pair(t.Context(), c, i); err != nil {
					t.Fatalf("%s: %v", name, err)
				}
			}
			if took := time.Since(began); took != pairs*rtt {
				t.Errorf("%s: %d pairs took %v of simulated time", name, pairs, took)
			}
		})
	}
}

func TestBackgroundReleaseArrives(t *testing.T) {
	for name, then := range map[string]func(*Client, *fakeCluster){
		"within a millisecond": func(*Client, *fakeCluster) { time.Sleep(time.Millisecond) },
		"before Close returns": func(c *Client, _ *fakeCluster) { _ = c.Close() },
		"before Leave returns": func(c *Client, _ *fakeCluster) { c.Leave() },
		"after an outage": func(_ *Client, f *fakeCluster) {
			f.cut(false)
			time.Sleep(time.Second)
			f.cut(true)
			time.Sleep(5 * time.Second)
		},
	} {
		synctest.Test(t, func(t *testing.T) {
			f := newFakeCluster(t)
			c := f.client()
			defer c.Close()
			locks, err := c.LockAll(t.Context(), []string{"a", "b"}, ReleaseInBackground())
			if err != nil {
				t.Fatal(err)
			}
			synctest.Wait()
			if err := locks[0].Unlock(t.Context()); err != nil || locks[0].Held() {
				t.Fatalf("Unlock: %v, held: %v", err, locks[0].Held())
			}
			synctest.Wait()
			if len(f.lock("a").GetHolders()) != 1 {
				t.Fatal("the release has not waited for another request")
			}
			then(c, f)
			synctest.Wait()
			if holders := f.lock("a").GetHolders(); len(holders) != 0 {
				t.Errorf("%s: the lock is held by %v", name, holders)
			}
		})
	}
}

func TestBackgroundUnlockReportsWhatIsKnown(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newFakeCluster(t).client()
		defer c.Close()
		lk, err := c.Lock(t.Context(), "a", ReleaseInBackground())
		if err != nil {
			t.Fatal(err)
		}
		if first, second := lk.Unlock(t.Context()), lk.Unlock(t.Context()); first != nil || !errors.Is(second, ErrReleased) {
			t.Errorf("got %v and %v", first, second)
		}
		if lk, err = c.Lock(t.Context(), "a", ReleaseInBackground(), HoldLimit(time.Second)); err != nil {
			t.Fatal(err)
		}
		time.Sleep(2 * time.Second)
		if err := lk.Unlock(t.Context()); !errors.Is(err, ErrLost) {
			t.Errorf("after the hold limit: %v", err)
		}
	})
}
