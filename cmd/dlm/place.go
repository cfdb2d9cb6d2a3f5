package main

import (
	"context"
	"slices"
	"time"

	dlmv1 "dlm/api/dlm/v1"
	"dlm/client"
)

// keepPlace keeps the place in a lock's queue for a script's session that waits there. Whenever another command of the script uses that
// session, its wait ends and begins anew behind all others. So a session of our own waits right behind it, and hands the lock over when
// its turn comes first. All that ends with ctx. Without it the lock is waited for all the same.
func (g *globals) keepPlace(ctx context.Context, o owner, name string, session uint64, opts []client.LockOption) {
	c, err := g.dial()
	if err != nil {
		return
	}
	defer func() { _ = c.Close() }()
	if !waits(ctx, c, name, session, 50*time.Millisecond) {
		return
	}
	s, err := c.OpenSession(ctx, o.label())
	if err != nil {
		return
	}
	for ctx.Err() == nil {
		l, err := s.Lock(ctx, name, opts...)
		if err != nil || !waits(ctx, c, name, session, 5*time.Millisecond) {
			return
		}
		if token, err := l.HandOver(ctx, session); token != 0 || err != nil {
			return
		}
	}
}

// waits returns true as soon as the session waits for the lock, and false when that is not to be expected any more.
func waits(ctx context.Context, c *client.Client, name string, session uint64, pause time.Duration) bool {
	for {
		select {
		case <-ctx.Done():
			return false
		case <-time.After(pause):
		}
		l, err := c.GetLock(ctx, name)
		switch {
		case err != nil:
			return false
		case slices.ContainsFunc(l.GetWaiters(), func(w *dlmv1.Waiter) bool { return w.GetSession() == session }):
			return true
		}
	}
}
