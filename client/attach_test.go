package client

import (
	"testing"
	"time"
)

// A client attaches a session that it owns or once owned. Handles of the old instance must not
// affect the new one.
func TestAttachInTheSameClient(t *testing.T) {
	for _, name := range []string{"from itself", "back from another"} {
		t.Run(name, func(t *testing.T) {
			bubble(t, func(t *testing.T, f *fakeCluster) {
				ctx := t.Context()
				c, other := f.client(), f.client()
				defer other.Close()
				defer c.Close()
				former := open(t, c)
				alone, shared := lock(t, former, "alone"), lock(t, former, "shared", Shared())
				if name != "from itself" {
					if _, err := other.AttachSession(ctx, former.ID()); err != nil {
						t.Fatal(err)
					}
					<-former.Context().Done()
				}
				s, err := c.AttachSession(ctx, former.ID())
				if err != nil {
					t.Fatal(err)
				}
				if former.Context().Err() == nil || s.Context().Err() != nil {
					t.Fatalf("the former instance has ended by %v, the new one by %v", former.Context().Err(), s.Context().Err())
				}
				if _, lives := former.LeaseEnd(); lives || alone.Held() {
					t.Error("the former instance has a lease")
				}

				wantIs(t, errorOf(former.Lock(ctx, "new")), ErrFenced)
				wantIs(t, errorOf(former.Lock(ctx, "alone", Reentrant())), ErrFenced)
				wantIs(t, errorOf(former.LockAll(ctx, []string{"x", "y"})), ErrFenced)
				wantIs(t, errorOf(former.LockAll(ctx, []string{"alone", "shared"}, Shared(), Reentrant())), ErrFenced)
				wantIs(t, errorOf(alone.Append(ctx, "file", []byte("x"))), ErrFenced)
				wantIs(t, alone.Delete(ctx, "file"), ErrFenced)
				wantIs(t, alone.SetValue(ctx, []byte("x")), ErrFenced)
				wantIs(t, alone.Renew(ctx, time.Second), ErrFenced)
				wantIs(t, alone.Downgrade(ctx), ErrFenced)
				wantIs(t, shared.Upgrade(ctx), ErrFenced)
				wantIs(t, errorOf(alone.HandOver(ctx, 99)), ErrFenced)
				wantIs(t, shared.Unlock(ctx), ErrFenced)
				wantIs(t, former.Close(ctx), ErrFenced)

				time.Sleep(2 * s.TTL())
				held := s.Locks()
				if len(held) != 2 {
					t.Fatalf("the new instance has %d locks, want 2", len(held))
				}
				for _, l := range held {
					if !l.Held() || l.Shared() != (l.Name() == "shared") {
						t.Errorf("%q: shared %v, ended by %v", l.Name(), l.Shared(), l.Err())
					}
					if err := l.Unlock(ctx); err != nil {
						t.Error(err)
					}
					lock(t, open(t, other), l.Name(), Wait(0))
				}
			})
		})
	}
}

func errorOf[T any](_ T, err error) error { return err }
