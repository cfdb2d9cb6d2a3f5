package client

import (
	"context"
	"errors"
	"sync"
	"testing"
	"time"

	dlmv1 "dlm/api/dlm/v1"
)

// An upgrade waits for the other shared holders. Upgrade and downgrade each issue a new token, and
// never release the lock in between.
func TestUpgradeAndDowngrade(t *testing.T) {
	bubble(t, func(t *testing.T, f *fakeCluster) {
		c := f.client()
		defer c.Close()
		one, two, three := open(t, c), open(t, c), open(t, c)
		a, err := one.Lock(t.Context(), "l", Shared())
		wantIs(t, err, nil)
		b, err := two.Lock(t.Context(), "l", Shared())
		wantIs(t, err, nil)
		first := a.Token()

		wantIs(t, a.Upgrade(t.Context(), Wait(0)), ErrNotAcquired)
		wantIs(t, a.Upgrade(t.Context(), Wait(time.Second)), ErrWaitTimeout)
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		wantIs(t, a.Upgrade(ctx), context.DeadlineExceeded)
		cancel()
		if !a.Held() || !a.Shared() || a.Token() != first {
			t.Fatalf("after three changes that came to nothing: held %v, shared %v, token %d, was %d", a.Held(), a.Shared(), a.Token(), first)
		}

		queued := make(chan error, 1)
		go func() { // waits longer than the upgrade, and comes after it
			l, err := three.Lock(t.Context(), "l")
			if err == nil {
				err = l.Unlock(t.Context())
			}
			queued <- err
		}()
		time.Sleep(time.Second)
		up := make(chan error, 1)
		go func() { up <- a.Upgrade(t.Context()) }()
		time.Sleep(time.Second)
		wantIs(t, b.Upgrade(t.Context()), ErrUpgrade)
		if !b.Held() {
			t.Error("who is refused has lost his hold")
		}
		wantIs(t, b.Unlock(t.Context()), nil)
		wantIs(t, <-up, nil)
		if !a.Held() || a.Shared() || a.Token() <= first {
			t.Fatalf("held %v, shared %v, token %d after %d", a.Held(), a.Shared(), a.Token(), first)
		}
		_, err = a.Append(t.Context(), "file", []byte("x"))
		wantIs(t, err, nil)

		second := a.Token()
		wantIs(t, a.Downgrade(t.Context()), nil)
		if !a.Held() || !a.Shared() || a.Token() <= second {
			t.Fatalf("held %v, shared %v, token %d after %d", a.Held(), a.Shared(), a.Token(), second)
		}
		_, err = a.Append(t.Context(), "file", []byte("x"))
		wantIs(t, err, ErrNotExclusive)
		select {
		case err := <-queued:
			t.Errorf("the writer had its turn beside a reader: %v", err)
		case <-time.After(time.Second):
		}
		if got := one.Locks(); len(got) != 1 || got[0] != a {
			t.Errorf("the session has %v", got)
		}
		wantIs(t, a.Unlock(t.Context()), nil)
		wantIs(t, <-queued, nil)
	})
}

// If two readers in one program upgrade, one is rejected and does not appear to hold the lock
// exclusively.
func TestUpgradeTwice(t *testing.T) {
	bubble(t, func(t *testing.T, f *fakeCluster) {
		c := f.client()
		defer c.Close()
		one, two := open(t, c), open(t, c)
		a, b, other := lock(t, one, "l", Shared()), lock(t, one, "l", Shared()), lock(t, two, "l", Shared())
		up := make(chan error, 2)
		go func() { up <- a.Upgrade(t.Context()) }()
		time.Sleep(time.Second)
		wantIs(t, b.Upgrade(t.Context()), ErrUpgrade)
		if !b.Shared() || !b.Held() {
			t.Errorf("shared %v, held %v", b.Shared(), b.Held())
		}
		go func() { up <- a.Upgrade(t.Context()) }() // by the same hold: both have it then
		time.Sleep(time.Second)
		wantIs(t, a.Upgrade(t.Context(), Wait(0)), ErrNotAcquired)
		wantIs(t, b.Unlock(t.Context()), nil)
		wantIs(t, other.Unlock(t.Context()), nil)
		wantIs(t, errors.Join(<-up, <-up), nil)
		if a.Shared() || !a.Held() {
			t.Errorf("shared %v, held %v", a.Shared(), a.Held())
		}
	})
}

// While a downgrade's outcome is unknown, the lock must not count as exclusive.
func TestDowngradeWithoutAnAnswer(t *testing.T) { bubble(t, testDowngradeWithoutAnAnswer) }

func testDowngradeWithoutAnAnswer(t *testing.T, f *fakeCluster) {
	c := f.client()
	defer c.Close()
	s := open(t, c)
	for range 10 {
		l := lock(t, s, "l")
		f.setSlow(50 * time.Millisecond)
		ctx, cancel := context.WithTimeout(t.Context(), 5*time.Millisecond)
		wantIs(t, l.Downgrade(ctx), context.DeadlineExceeded)
		cancel()
		if !l.Shared() && f.lock("l").GetHolders()[0].GetMode() == dlmv1.Mode_MODE_SHARED {
			t.Error("it says that it is exclusive, and others may share it")
		}
		f.setSlow(0)
		wantIs(t, l.Upgrade(t.Context()), nil)
		if l.Shared() || !l.Held() {
			t.Errorf("shared %v, held %v: %v", l.Shared(), l.Held(), l.Err())
		}
		wantIs(t, l.Unlock(t.Context()), nil)
	}
}

// A downgrade that was never sent has no effect.
func TestDowngradeAgain(t *testing.T) {
	bubble(t, func(t *testing.T, f *fakeCluster) {
		c := f.client()
		defer c.Close()
		l := lock(t, open(t, c), "l")
		ctx, cancel := context.WithCancel(t.Context())
		cancel()
		wantIs(t, l.Downgrade(ctx), context.Canceled)
		first := l.Token()
		wantIs(t, l.Downgrade(t.Context()), nil)
		if l.Token() == first || f.lock("l").GetHolders()[0].GetMode() != dlmv1.Mode_MODE_SHARED {
			t.Error("it is exclusive")
		}
	})
}

// A request with the old token takes effect under the new one, and the hold survives.
func TestRequestDuringModeChange(t *testing.T) {
	f := newFakeCluster(t)
	c := f.client()
	defer c.Close()
	s := open(t, c)
	for range 20 {
		l := lock(t, s, "l", HoldLimit(time.Minute))
		var all sync.WaitGroup
		for _, use := range []func() error{
			func() error { return l.Downgrade(t.Context()) },
			func() error { return l.SetValue(t.Context(), []byte("x")) },
			func() error { return l.Renew(t.Context(), 0) },
			func() error { return l.Upgrade(t.Context()) },
		} {
			all.Go(func() { wantIs(t, use(), nil) })
		}
		all.Wait()
		if !l.Held() {
			t.Fatal(l.Err())
		}
		wantIs(t, l.Unlock(t.Context()), nil)
		if n := len(f.lock("l").GetHolders()); n != 0 {
			t.Fatalf("%d holds are left", n)
		}
	}
}

// Readers that queued behind an abandoned writer get the lock alongside the session's shared hold.
func TestReadersBehindAWriterThatGaveUp(t *testing.T) {
	bubble(t, func(t *testing.T, f *fakeCluster) {
		c := f.client()
		defer c.Close()
		s := open(t, c)
		lock(t, s, "l", Shared())
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		go func() { _, _ = s.Lock(ctx, "l") }()
		time.Sleep(time.Millisecond)
		began := time.Now()
		lock(t, s, "l", Shared())
		if d := time.Since(began); d > 2*time.Second {
			t.Errorf("the reader has waited for %v", d)
		}
	})
}

// Unlocking during an upgrade leaves neither a hold nor a waiter.
func TestUnlockDuringUpgrade(t *testing.T) {
	bubble(t, func(t *testing.T, f *fakeCluster) {
		c := f.client()
		defer c.Close()
		one, two := open(t, c), open(t, c)
		a, err := one.Lock(t.Context(), "l", Shared())
		wantIs(t, err, nil)
		b, err := two.Lock(t.Context(), "l", Shared())
		wantIs(t, err, nil)
		up := make(chan error, 1)
		go func() { up <- a.Upgrade(t.Context()) }()
		time.Sleep(time.Second)
		wantIs(t, a.Unlock(t.Context()), nil)
		if err := <-up; !errors.Is(err, ErrStaleToken) {
			t.Errorf("the upgrade of what was given back: %v", err)
		}
		wantIs(t, b.Upgrade(t.Context()), nil)
	})
}

// LockAll acquires all locks atomically, and holds none while it waits.
func TestLockAll(t *testing.T) {
	bubble(t, func(t *testing.T, f *fakeCluster) {
		c := f.client()
		defer c.Close()
		one, two := open(t, c), open(t, c)
		b := lock(t, one, "b")
		got := make(chan []*Lock, 1)
		go func() {
			locks, err := two.LockAll(t.Context(), []string{"c", "b", "a"})
			wantIs(t, err, nil)
			got <- locks
		}()
		time.Sleep(time.Second)
		if n := len(two.Locks()); n != 0 {
			t.Errorf("%d locks are held while one is waited for", n)
		}
		// It came first, also for a lock that is free.
		_, err := one.TryLock(t.Context(), "a")
		wantIs(t, err, ErrNotAcquired)
		_, err = one.LockAll(t.Context(), []string{"a", "x"}, Wait(0))
		wantIs(t, err, ErrNotAcquired)
		wantIs(t, b.Unlock(t.Context()), nil)
		locks := <-got
		for i, name := range []string{"c", "b", "a"} {
			if l := locks[i]; l.Name() != name || !l.Held() || i > 0 && l.Token() <= locks[i-1].Token() {
				t.Errorf("lock %d is %q, held %v, token %d", i, l.Name(), l.Held(), l.Token())
			}
		}
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		_, err = one.LockAll(ctx, []string{"x", "a"})
		wantIs(t, err, context.DeadlineExceeded)
		wantIs(t, lock(t, one, "x").Unlock(t.Context()), nil)
		for _, l := range locks {
			wantIs(t, l.Unlock(t.Context()), nil)
		}
		wantIs(t, lock(t, one, "a").Unlock(t.Context()), nil)
	})
}
