package client

import (
	"context"
	"errors"
	"math/rand/v2"
	"sync"
	"testing"
	"time"
)

// Goroutines lock, upgrade, downgrade and unlock a few locks with short deadlines, while responses
// are delayed and reordered. No lock may be lost or leaked.
func TestRandomUse(t *testing.T) {
	for seed := range uint64(60) {
		bubble(t, func(t *testing.T, f *fakeCluster) {
			c := f.client()
			defer c.Close()
			sessions := []*Session{open(t, c), open(t, c)}
			var all sync.WaitGroup
			for g := range uint64(6) {
				u := &user{t, f, sessions[g%2], rand.New(rand.NewPCG(seed, g))}
				all.Go(func() {
					for range 6 {
						u.use(seed%2 == 1, seed%3 == 1)
					}
				})
			}
			all.Wait()
			time.Sleep(20 * time.Second)
			for _, name := range []string{"a", "b"} {
				if l := f.lock(name); len(l.GetHolders())+len(l.GetWaiters()) > 0 {
					t.Errorf("left behind: %v", l)
				}
			}
			if n := len(sessions[0].Locks()) + len(sessions[1].Locks()); n > 0 {
				t.Errorf("the sessions still have %d locks", n)
			}
			if t.Failed() {
				t.Fatalf("seed %d", seed)
			}
		})
	}
}

type user struct {
	t *testing.T
	f *fakeCluster
	s *Session
	r *rand.Rand
}

func (u *user) within(most int, f func(ctx context.Context)) {
	ctx, cancel := context.WithTimeout(u.t.Context(), time.Duration(1+u.r.IntN(most))*time.Millisecond)
	defer cancel()
	f(ctx)
}

func (u *user) rest() { time.Sleep(time.Duration(u.r.IntN(50)) * time.Millisecond) }

func (u *user) use(again, late bool) {
	if late {
		u.f.setSlow(time.Duration(u.r.IntN(3)*u.r.IntN(60)) * time.Millisecond)
	}
	var opts []LockOption
	if u.r.IntN(2) == 0 {
		opts = append(opts, Shared())
	}
	if again && u.r.IntN(2) == 0 {
		opts = append(opts, Reentrant())
	}
	var locks []*Lock
	u.within(400, func(ctx context.Context) {
		if u.r.IntN(4) == 0 {
			locks, _ = u.s.LockAll(ctx, []string{"b", "a"}, opts...)
		} else if l, err := u.s.Lock(ctx, []string{"a", "b"}[u.r.IntN(2)], opts...); err == nil {
			locks = append(locks, l)
		}
	})
	if len(locks) == 0 {
		return
	}
	u.rest()
	if l := locks[0]; u.r.IntN(2) == 0 {
		u.within(200, func(ctx context.Context) {
			if l.Shared() {
				_ = l.Upgrade(ctx)
			} else {
				_ = l.Downgrade(ctx)
			}
		})
	}
	u.rest()
	for _, l := range locks {
		if !l.Held() {
			u.t.Errorf("%q is lost: %v", l.Name(), l.Err())
		}
		u.within(100, func(ctx context.Context) {
			if err := l.Unlock(ctx); err != nil && !errors.Is(err, context.DeadlineExceeded) {
				u.t.Error(err)
			}
		})
	}
}
