package client

import (
	"context"
	"errors"
	"log/slog"
	"sync/atomic"
	"testing"
	"time"

	dlmv1 "dlm/api/dlm/v1"
)

// jumping is a clock that goes on while the process is stopped.
func jumping(f *fakeCluster, jump *atomic.Int64) Option {
	return WithClock(func() time.Duration { return time.Since(f.start) + time.Hour + time.Duration(jump.Load()) })
}

// A process is paused under a lock for longer than its lease. Its work ends before any notice of the
// loss arrives.
func TestPauseOutlastsLease(t *testing.T) {
	bubble(t, func(t *testing.T, f *fakeCluster) {
		var jump atomic.Int64
		c := f.client(jumping(f, &jump))
		defer c.Close()
		work := func(context.Context, *Lock) error {
			jump.Add(int64(time.Minute))
			return nil
		}
		wantIs(t, open(t, c, WithTTL(10*time.Second)).Do(t.Context(), "a", work), ErrLost)
		wantIs(t, open(t, c, WithTTL(10*time.Second)).Lead(t.Context(), "b", work), ErrLost)
		l := lock(t, open(t, c, WithTTL(10*time.Second)), "c")
		jump.Add(int64(time.Minute))
		wantIs(t, l.Upgrade(t.Context()), ErrLost)
		wantIs(t, l.Err(), ErrExpired)
	})
}

// A leader's context is cancelled in time, even after a system suspend. A short hold limit still
// leaves time to lead.
func TestLeadNotice(t *testing.T) {
	bubble(t, func(t *testing.T, f *fakeCluster) {
		var jump atomic.Int64
		c := f.client(jumping(f, &jump))
		defer c.Close()
		for wait := 50 * time.Second; wait < 80*time.Second; wait += 5 * time.Second {
			err := open(t, c, WithTTL(40*time.Second)).Lead(t.Context(), "l", func(ctx context.Context, l *Lock) error {
				time.Sleep(wait)
				f.setMute(true)
				end, _ := l.LeaseEnd()
				jump.Add(int64(end - c.now() - 9*time.Second)) // less is left than a quarter
				began := time.Now()
				<-ctx.Done()
				if d := time.Since(began); d > 2*time.Second || !l.Held() {
					t.Errorf("told after %v, held %v", d, l.Held())
				}
				f.setMute(false)
				return context.Cause(ctx)
			})
			wantIs(t, err, ErrLeadEnds)
		}
		err := open(t, c).Lead(t.Context(), "short", func(ctx context.Context, _ *Lock) error {
			began := time.Now()
			<-ctx.Done()
			if d := time.Since(began); d < 3*time.Second {
				t.Errorf("led for %v", d)
			}
			return context.Cause(ctx)
		}, HoldLimit(5*time.Second))
		wantIs(t, err, ErrLeadEnds)
	})
}

// Held bypasses its cache while a Renew with a shorter limit is in flight, so it sees the earlier
// expiry even without a response.
func TestHeldAfterAShorterLimit(t *testing.T) {
	bubble(t, func(t *testing.T, f *fakeCluster) {
		var jump atomic.Int64
		c := f.client(jumping(f, &jump))
		defer c.Close()
		l := lock(t, open(t, c, WithTTL(30*time.Second)), "l")
		f.cut(false)
		time.Sleep(50 * time.Millisecond)
		done := make(chan error, 1)
		go func() { done <- l.Renew(t.Context(), time.Second) }()
		time.Sleep(100 * time.Millisecond)
		if !l.Held() {
			t.Error("lost before the server knows of the limit")
		}
		f.mu.Lock()
		f.down = false
		f.mu.Unlock()
		for f.lock("l").GetHolders()[0].GetHoldDeadline() == 0 {
			time.Sleep(time.Millisecond)
			f.setSlow(10 * time.Second) // but the connection's first frame has come
		}
		jump.Store(int64(5 * time.Second))
		if l.Held() {
			t.Error("held for 5 s after it was limited to 1 s")
		}
		f.setSlow(0)
		<-done
	})
}

// A cluster that was rolled back has forgotten the extension of a limit. After a pause, Held is asked
// before any timer has fired.
func TestHeldAfterAForgottenRenew(t *testing.T) {
	bubble(t, func(t *testing.T, f *fakeCluster) {
		var jump atomic.Int64
		c := f.client(jumping(f, &jump))
		defer c.Close()
		l := lock(t, open(t, c, WithTTL(time.Minute)), "l", HoldLimit(10*time.Second))
		first := f.lock("l").GetHolders()[0].GetHoldDeadline()
		if err := l.Renew(t.Context(), time.Hour); err != nil || !l.Held() {
			t.Fatalf("renewed with %v, held %t", err, l.Held())
		}
		f.mu.Lock()
		f.edit = func(fr *dlmv1.ServerFrame) {
			for _, a := range fr.GetAnswers() {
				for _, h := range a.GetHolds() {
					h.HoldDeadline = first
				}
			}
		}
		f.mu.Unlock()
		time.Sleep(time.Second) // the client ignores a listing that has the stamp of its last answer
		f.cut(true)
		lock(t, l.Session(), "after the reattach")
		if !l.Held() {
			t.Fatal("lost within the first limit")
		}
		jump.Store(int64(10 * time.Second))
		if l.Held() {
			t.Error("held beyond the limit that the cluster has")
		}
	})
}

// blocked is a log that nobody reads.
type blocked struct{ goOn chan struct{} }

func (b blocked) Enabled(context.Context, slog.Level) bool { return true }
func (b blocked) WithAttrs([]slog.Attr) slog.Handler       { return b }
func (b blocked) WithGroup(string) slog.Handler            { return b }
func (b blocked) Handle(context.Context, slog.Record) error {
	<-b.goOn
	return nil
}

// A blocked log handler delays neither lease expiry nor Close.
func TestBlockedLog(t *testing.T) {
	bubble(t, func(t *testing.T, f *fakeCluster) {
		log := blocked{make(chan struct{})}
		defer close(log.goOn)
		c := f.client(WithLogger(slog.New(log)))
		l := lock(t, open(t, c, WithTTL(10*time.Second)), "l")
		f.cut(false)
		time.Sleep(11 * time.Second)
		if l.Context().Err() == nil || l.Held() {
			t.Error("held after the lease")
		}
		for range 2 * maxQueuedRecords {
			c.log.Info("more")
		}
		if n := len(c.log.records); n > maxQueuedRecords {
			t.Errorf("%d records wait", n)
		}
		began := time.Now()
		_ = c.Close()
		if d := time.Since(began); d > 3*time.Second {
			t.Errorf("Close takes %v", d)
		}
	})
}

// After a signal cancels a program's context, Close waits for the releases that continue in the
// background.
func TestCloseAfterTheContext(t *testing.T) {
	bubble(t, func(t *testing.T, f *fakeCluster) {
		f.setSlow(50 * time.Millisecond)
		c := f.client()
		s := open(t, c)
		lock(t, s, "l")
		ctx, cancel := context.WithCancel(t.Context())
		cancel()
		c.loop.mu.Lock() // another call has its turn
		closed := make(chan error, 1)
		go func() { closed <- s.Close(ctx) }()
		if err := <-closed; !errors.Is(err, context.Canceled) {
			t.Error(err)
		}
		c.loop.mu.Unlock()
		_ = c.Close()
		if n := len(f.lock("l").GetHolders()); n != 0 {
			t.Error("the lock is left behind")
		}
	})
}
