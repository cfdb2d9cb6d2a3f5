package script

import (
	"context"
	"slices"
	"time"

	dlmv1 "dlm/api/dlm/v1"
	"dlm/client"
	"dlm/cmd/dlm/internal/cli"
	"dlm/cmd/dlm/internal/hold/acquiring"
)

// keepQueuePosition preserves the queue position of a script's session until ctx ends.
//
// Whenever another command attaches to that session, its wait is cancelled and restarts at the back of
// the queue. So a placeholder session queues right behind it, and hands the lock over if it is granted
// first. Errors are ignored, because they cost only the position.
func keepQueuePosition(
	ctx context.Context, g *cli.Globals, o acquiring.Owner, name string, session uint64, opts []client.LockOption,
) {
	c, err := g.Dial()
	if err != nil {
		return
	}
	defer func() { _ = c.Close() }()
	if !awaitQueued(ctx, c, name, session, 50*time.Millisecond) {
		return
	}
	s, err := c.OpenSession(ctx, o.PlaceholderLabel())
	if err != nil {
		return
	}
	for ctx.Err() == nil {
		l, err := s.Lock(ctx, name, opts...)
		if err != nil || !awaitQueued(ctx, c, name, session, 5*time.Millisecond) {
			return
		}
		if !acquiring.GotDirtySlot(l) {
			_ = l.MarkClean() // the placeholder has not used the slots
		}
		if token, err := l.HandOver(ctx, session); token != 0 || err != nil {
			return
		}
	}
}

// awaitQueued polls until the session is in the lock's queue. It returns false if ctx ends or a read
// fails.
func awaitQueued(ctx context.Context, c *client.Client, name string, session uint64, pause time.Duration) bool {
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
