package acquiring

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math"
	"strings"
	"time"

	"dlm/client"
	"dlm/cmd/dlm/internal/cli"
	"dlm/cmd/dlm/internal/exit"
	"dlm/cmd/dlm/internal/explain"
	"dlm/cmd/dlm/internal/giveup"
	"dlm/cmd/dlm/internal/lockview"
	"dlm/cmd/dlm/internal/output"
	"dlm/cmd/internal/human"
)

// OpenSession connects, and opens a session for the acquire that f describes.
func OpenSession(ctx context.Context, g *cli.Globals, f *Flags) (*client.Client, *client.Session, error) {
	c, err := g.Dial()
	if err != nil {
		return nil, nil, err
	}
	ctx, cancelWait := f.WithWaitDeadline(ctx)
	defer cancelWait()
	var s *client.Session
	open := func(ctx context.Context) (err error) {
		s, err = f.Owner.open(ctx, c, client.WithConfirmByHand(), client.WithTTL(f.Ttl))
		if err == nil && f.Ttl == 0 && f.AtLeast > 0 && !c.RecordsOutcomes() {
			opts := []client.SessionOption{f.Owner.Label(), client.WithConfirmByHand()}
			s, err = reopenToKeep(ctx, s, f.AtLeast, opts)
		}
		return err
	}
	err = f.awaitKey(ctx, g, func(ctx context.Context) error {
		return RunWatchingDisk(ctx, g, f, DiskNeed{Level: DiskRejectsSessions}, open)
	})
	if err != nil {
		_ = c.Close()
		return nil, nil, err
	}
	return c, s, nil
}

// errNoResponse cancels a wait for a lock when an explicit --connect-timeout expires.
var errNoResponse = fmt.Errorf("the server stopped responding: %w", context.DeadlineExceeded)

// waitGrace is how long after --wait dlm gives up by its own clock. It lets the cluster's own timeout
// arrive first.
const waitGrace = 300 * time.Millisecond

// WaitForLock acquires a lock, and shows progress meanwhile. The user's timeouts apply even if no
// server answers. If the lock is not free, the error names its holder.
func WaitForLock(
	ctx context.Context, g *cli.Globals, c *client.Client, s *client.Session, name string, f *Flags,
	opts []client.LockOption,
) (*client.Lock, error) {
	locks, err := WaitForLocks(ctx, g, c, s, []string{name}, f, opts)
	if err != nil {
		return nil, err
	}
	return locks[0], nil
}

// WaitForLocks is like WaitForLock, but acquires one or more locks atomically.
func WaitForLocks(
	ctx context.Context, g *cli.Globals, c *client.Client, s *client.Session, names []string, f *Flags,
	opts []client.LockOption,
) ([]*client.Lock, error) {
	wait, cancel := WaitContext(ctx, g, c, f)
	defer cancel()
	stop := ShowWait(wait, g, c, s.ID(), names)
	locks, err := acquire(wait, s, names, opts)
	stop()
	if ctx.Err() != nil || err == nil {
		return locks, err
	}
	timedOut := f.TimedWait && errors.Is(wait.Err(), context.DeadlineExceeded)
	switch {
	case errors.Is(err, client.ErrPermits):
		return nil, exit.Usagef("%s\n%s", explain.Text(err), f.permitsAdvice(ctx, c, names))
	case errors.Is(err, client.ErrDiskFull):
		return nil, err
	case errors.Is(err, client.ErrExpired):
		// No server answered for a whole TTL. No lock was held, so this is not a loss.
		return nil, &exit.Error{Code: exit.Unreachable, Err: err}
	case errors.Is(err, client.ErrNotAcquired), errors.Is(err, client.ErrWaitTimeout),
		timedOut && !errors.Is(err, client.ErrUnavailable):
		timeout := cmp.Or(g.Connect, math.MaxInt64)
		if timedOut {
			timeout = min(timeout, giveup.OnServer(time.Second))
		}
		callCtx, cancelTimeout := context.WithTimeout(ctx, timeout)
		defer cancelTimeout()
		info, name, e := blockingLock(callCtx, c, s.ID(), names)
		if e == nil && timedOut {
			err = exit.Errorf(exit.NotAcquired, "lock %q: the wait timed out", name)
		}
		if e == nil {
			err = fmt.Errorf("%w\n%s", err, capitalize(f.describeObstacle(info)))
		}
	}
	return nil, err
}

// WaitContext returns the context of a wait for a lock. It enforces --try, --wait and an explicit
// --connect-timeout locally, so that they apply even if no server answers.
func WaitContext(
	ctx context.Context, g *cli.Globals, c *client.Client, f *Flags,
) (context.Context, context.CancelFunc) {
	wait, cancel := context.WithCancelCause(ctx)
	end := func() { cancel(nil) }
	if f.Try || f.TimedWait {
		bound := cmp.Or(g.Connect, math.MaxInt64)
		if f.TimedWait {
			bound = max(time.Until(f.deadlineAt(time.Now())), 0) + waitGrace
		}
		var cancelTimeout context.CancelFunc
		wait, cancelTimeout = context.WithTimeout(wait, bound)
		end = func() { cancelTimeout(); cancel(nil) }
	}
	if g.ConnectGiven && g.Connect > 0 && !f.Try {
		go cancelIfUnresponsive(wait, g, c, cancel)
	}
	return wait, end
}

// cancelIfUnresponsive ends a wait when no server has answered for --connect-timeout.
func cancelIfUnresponsive(ctx context.Context, g *cli.Globals, c *client.Client, end context.CancelCauseFunc) {
	for ctx.Err() == nil {
		callCtx, cancelTimeout := context.WithTimeout(ctx, g.Connect)
		_, err := c.Status(callCtx)
		cancelTimeout()
		if err != nil && ctx.Err() == nil && !errors.Is(err, client.ErrTokenExpired) {
			end(errNoResponse)
			return
		}
		select {
		case <-ctx.Done():
		case <-time.After(max(g.Connect/4, 100*time.Millisecond)):
		}
	}
}

func capitalize(s string) string { return strings.ToUpper(s[:1]) + s[1:] }

// describeLock says in a sentence who holds a lock, and how many wait.
func describeLock(l client.LockInfo) string {
	text := "it is free now"
	switch holders := l.GetHolders(); {
	case len(holders) > 0:
		h := lockview.OfHolder(holders[0], l.Stamp)
		text = fmt.Sprintf("it is held by %s for %s (lease expires in %s, token %d)",
			h.Who(), human.Span(h.Age), human.Span(h.Left), h.Token)
		if h.Revoked {
			text = fmt.Sprintf("it was revoked from %s, which has not acknowledged yet (at most %s more)",
				h.Who(), human.Span(h.Left))
		}
		if h.Kept {
			text = fmt.Sprintf("it is kept for another %s, the rest of the minimum hold time of %s (%s)",
				human.Span(h.Left), h.Who(), h.State())
		}
		if n := len(holders) - 1; n > 0 {
			text += fmt.Sprintf(" and %d more", n)
		}
	case output.Between(l.Stamp, l.GetDelayedUntil()) > 0:
		text = fmt.Sprintf("its last holder lost it, and the lock-delay ends in %s",
			human.Span(output.Between(l.Stamp, l.GetDelayedUntil())))
	}
	switch n := len(l.GetWaiters()); n {
	case 0:
		return text
	case 1:
		return text + "; 1 waiter"
	default:
		return fmt.Sprintf("%s; %d waiters", text, n)
	}
}

// acquire takes one lock, or several at once.
func acquire(ctx context.Context, s *client.Session, names []string, opts []client.LockOption) ([]*client.Lock, error) {
	if len(names) > 1 {
		return s.LockAll(ctx, names, opts...)
	}
	l, err := s.Lock(ctx, names[0], opts...)
	if err != nil {
		return nil, err
	}
	return []*client.Lock{l}, nil
}

// blockingLock returns the first lock that keeps the session waiting, or else the first of all.
func blockingLock(
	ctx context.Context, c *client.Client, session uint64, names []string,
) (found client.LockInfo, name string, err error) {
	for i, name := range names {
		info, err := c.ExplainLock(ctx, name, session)
		if err != nil {
			return info, name, err
		}
		waiters := info.GetWaiters()
		if i == 0 {
			found = info
		}
		if w, obstacle := explainedWait(info, session); obstacle != nil {
			return info, name, nil
		} else if w != nil {
			continue
		}
		othersAhead := len(waiters) > 0 && waiters[0].GetSession() != session
		closed := info.GetDelayedUntil() != 0 || lockview.PoolOf(info).Paused()
		if len(info.GetHolders()) > 0 || othersAhead || closed {
			return info, name, nil
		}
	}
	return found, names[0], nil
}
