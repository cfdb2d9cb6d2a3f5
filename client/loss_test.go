package client

import (
	"context"
	"errors"
	"runtime"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	dlmv1 "dlm/api/dlm/v1"
)

// gate stands in the way of the frames that give something back.
type gate struct {
	once          sync.Once
	entered, goOn chan struct{}
}

// newGate calls a function when the first of them comes.
func newGate(f *fakeCluster, at func()) *gate {
	g := &gate{entered: make(chan struct{}), goOn: make(chan struct{})}
	sends := func(fr *dlmv1.ClientFrame) {
		if slices.ContainsFunc(fr.GetRequests(), func(r *dlmv1.Request) bool { return r.GetRelease() != nil }) {
			g.once.Do(func() {
				at()
				close(g.entered)
				<-g.goOn
			})
		}
	}
	f.sends.Store(&sends)
	return g
}

// acquire asks for a lock in the background.
func acquire(s *Session, name string) <-chan *Lock {
	got := make(chan *Lock, 1)
	go func() {
		if lk, err := s.Lock(context.Background(), name); err == nil {
			got <- lk
		}
	}()
	return got
}

// At its hold limit, a lock ends here before its release lets the server grant it again.
func TestLockEndsBeforeItsReleaseIsSent(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFakeCluster(t)
		c := f.client()
		defer c.Close()
		lk := lock(t, open(t, c), "x", HoldLimit(10*time.Second))
		over := false
		release := newGate(f, func() { over = lk.knownErr() != nil })
		<-release.entered
		close(release.goOn)
		if !over {
			t.Error("the release is sent, and the lock has not ended here")
		}
	})
}

// If a grant and its loss arrive in one loop iteration, the caller gets a lock that has already
// ended.
func TestGrantThatIsLostAtOnce(t *testing.T) {
	f := newFakeCluster(t)
	a, b, c := f.client(), f.client(), f.client()
	defer a.Close()
	defer b.Close()
	defer c.Close()
	la := lock(t, open(t, a), "x")
	gotB := acquire(open(t, b), "x")
	for len(f.lock("x").GetWaiters()) < 1 {
		time.Sleep(time.Millisecond)
	}
	gotC := acquire(open(t, c), "x")
	for len(f.lock("x").GetWaiters()) < 2 {
		time.Sleep(time.Millisecond)
	}
	b.loop.mu.Lock() // b has no turn for a while
	if err := la.Unlock(t.Context()); err != nil {
		t.Fatal(err)
	}
	if _, err := a.Revoke(t.Context(), "x"); err != nil {
		t.Fatal(err)
	}
	for arrived := 0; arrived < 2; time.Sleep(time.Millisecond) {
		b.mu.Lock()
		arrived = len(b.inbox)
		b.mu.Unlock()
	}
	b.loop.mu.Unlock()
	lb := <-gotB
	<-lb.Context().Done() // late if the grant had a turn of its own
	if lb.Held() || lb.Err() == nil {
		t.Errorf("held: %v, %v", lb.Held(), lb.Err())
	}
	if waiters := f.lock("x").GetWaiters(); len(waiters) != 1 {
		t.Errorf("the lock has passed on before its Unlock: %v", waiters)
	}
	_ = lb.Unlock(t.Context())
	<-gotC
}

// A lock counts as released from the call of Unlock, even if the caller does not wait and the loop
// is busy.
func TestUnlockWithAnEndedContext(t *testing.T) {
	f := newFakeCluster(t)
	c := f.client()
	defer c.Close()
	lk := lock(t, open(t, c), "x")
	ended, cancel := context.WithCancel(t.Context())
	cancel()
	c.loop.mu.Lock()
	_ = lk.Unlock(ended)
	if lk.Held() {
		t.Error("held after Unlock")
	}
	c.loop.mu.Unlock()
}

// An Unlock ends the lock's context, so it can start a second release. That must not overtake the first.
func TestUnlockSucceedsBesideTheOneThatItCauses(t *testing.T) {
	f := newFakeCluster(t)
	c := f.client()
	defer c.Close()
	s := open(t, c)
	for range 2000 {
		lk := lock(t, s, "x")
		var others sync.WaitGroup
		handOver := func(ctx context.Context) error {
			_, err := lk.HandOver(ctx, s.ID())
			return err
		}
		for _, release := range []func(context.Context) error{lk.Unlock, handOver} {
			others.Go(func() {
				for lk.Held() {
					runtime.Gosched()
				}
				if err := release(t.Context()); !errors.Is(err, ErrReleased) {
					t.Errorf("a later release returns %v", err)
				}
			})
		}
		err := lk.Unlock(t.Context())
		others.Wait()
		if err != nil {
			t.Fatal(err)
		}
	}
}
