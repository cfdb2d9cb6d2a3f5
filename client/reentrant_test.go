package client

import (
	"context"
	"strings"
	"sync"
	"testing"
	"time"
)

// While a caller uses a reentrant hold, the other callers can neither hand it over nor downgrade it.
func TestReentrantBlocksHandOverAndDowngrade(t *testing.T) {
	bubble(t, func(t *testing.T, f *fakeCluster) {
		c := f.client()
		defer c.Close()
		s, other := open(t, c), open(t, c)
		outer, inner := lock(t, s, "l", Reentrant()), lock(t, s, "l", Reentrant())
		_, err := inner.HandOver(t.Context(), other.ID())
		wantIs(t, err, ErrAlreadyHeld)
		wantIs(t, inner.Downgrade(t.Context()), ErrAlreadyHeld)
		if !outer.Held() || outer.Shared() {
			t.Errorf("held %v, shared %v", outer.Held(), outer.Shared())
		}
		wantIs(t, inner.Unlock(t.Context()), nil)
		wantIs(t, outer.Downgrade(t.Context()), nil)
		_, err = outer.HandOver(t.Context(), other.ID())
		wantIs(t, err, nil)
		wantIs(t, outer.Err(), ErrReleased)
		lock(t, other, "l")
	})
}

// A caller that waits for its own hold gets an error that names the cause.
func TestLockTwice(t *testing.T) {
	bubble(t, func(t *testing.T, f *fakeCluster) {
		c := f.client()
		defer c.Close()
		s := open(t, c)
		lock(t, s, "l")
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		_, err := s.Lock(ctx, "l")
		wantIs(t, err, context.DeadlineExceeded)
		if !strings.Contains(err.Error(), "behind another hold or call of the same session") {
			t.Error(err)
		}
	})
}

// A reentrant call that waits behind another call of its session joins that hold at the grant. All
// callers learn of its loss.
func TestReentrantWaitersJoinTheGrant(t *testing.T) {
	bubble(t, func(t *testing.T, f *fakeCluster) {
		c := f.client()
		defer c.Close()
		s, other := open(t, c), open(t, c)
		held := lock(t, other, "l")
		got := make(chan *Lock, 3)
		for range 3 {
			go func() { got <- lock(t, s, "l", Reentrant()) }()
		}
		time.Sleep(time.Second)
		wantIs(t, held.Unlock(t.Context()), nil)
		one, two, three := <-got, <-got, <-got
		if one.Token() != two.Token() || two.Token() != three.Token() || !one.Held() {
			t.Fatalf("they have the tokens %d, %d and %d", one.Token(), two.Token(), three.Token())
		}
		wantIs(t, one.Unlock(t.Context()), nil)
		_, err := c.Revoke(t.Context(), "l")
		wantIs(t, err, nil)
		<-two.Context().Done()
		wantIs(t, two.Unlock(t.Context()), ErrRevoked)
		wantIs(t, three.Unlock(t.Context()), ErrRevoked)
		lock(t, s, "l", Reentrant())
	})
}

// Goroutines that repeatedly lock the same name never get a hold that another has released.
func TestReentrantRaces(t *testing.T) {
	f := newFakeCluster(t)
	c := f.client()
	defer c.Close()
	s := open(t, c)
	var all sync.WaitGroup
	for range 8 {
		all.Go(func() {
			for range 500 {
				l, err := s.Lock(t.Context(), "l", Reentrant())
				if err != nil {
					t.Error(err)
					return
				}
				if !l.Held() {
					t.Errorf("it is not held: %v", l.Err())
				}
				if err := l.Unlock(t.Context()); err != nil {
					t.Error(err)
				}
			}
		})
	}
	all.Wait()
	if left := s.Locks(); len(left) != 0 {
		t.Errorf("%d locks are left", len(left))
	}
	lock(t, open(t, c), "l")
}

// Repeated Unlock calls release only the caller's own use of a hold, even if its token changes.
func TestReentrantUnlockedTwice(t *testing.T) {
	bubble(t, func(t *testing.T, f *fakeCluster) {
		c := f.client()
		defer c.Close()
		s := open(t, c)
		outer := lock(t, s, "l", Reentrant())
		err := s.Do(t.Context(), "l", func(ctx context.Context, l *Lock) error {
			wantIs(t, l.Unlock(ctx), nil)
			wantIs(t, l.Unlock(ctx), ErrReleased)
			_, err := l.HandOver(ctx, 1)
			wantIs(t, err, ErrReleased)
			return nil
		}, Reentrant())
		wantIs(t, err, nil)
		gone := lock(t, s, "l", Reentrant())
		wantIs(t, gone.Unlock(t.Context()), nil)
		for what, err := range map[string]error{
			"renew": gone.Renew(t.Context(), 20*time.Millisecond), "downgrade": gone.Downgrade(t.Context()), "append": func() error {
				_, err := gone.Append(t.Context(), "file", nil)
				return err
			}(),
		} {
			if err == nil {
				t.Errorf("%s by somebody who has let go", what)
			}
		}
		time.Sleep(time.Second)
		if !outer.Held() || outer.Shared() {
			t.Fatalf("the outer one has lost it: %v, shared %v", outer.Err(), outer.Shared())
		}
		f.setSlow(100 * time.Millisecond)
		ctx, cancel := context.WithTimeout(t.Context(), 20*time.Millisecond)
		defer cancel()
		wantIs(t, outer.Downgrade(ctx), context.DeadlineExceeded)
		f.setSlow(0)
		wantIs(t, outer.end(ErrReleased), nil) // its Unlock has begun
		inner := lock(t, s, "l", Reentrant(), Shared())
		time.Sleep(time.Second) // the hold gets its new token
		wantIs(t, outer.Unlock(t.Context()), ErrReleased)
		if !inner.Held() {
			t.Errorf("the inner one has lost it: %v", inner.Err())
		}
		wantIs(t, inner.Unlock(t.Context()), nil)
		if n := len(f.lock("l").GetHolders()) + len(s.Locks()); n != 0 {
			t.Errorf("%d are left", n)
		}
	})
}
