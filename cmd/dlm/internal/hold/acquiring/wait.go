package acquiring

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math"
	"time"

	"dlm/client"
	"dlm/cmd/dlm/internal/cli"
	"dlm/cmd/dlm/internal/cli/exit"
	"dlm/cmd/dlm/internal/cli/giveup"
)

// OpenSession connects, and opens a session for the acquire that f describes.
func OpenSession(
	ctx context.Context, g *cli.Globals, f *Flags, opts ...client.SessionOption,
) (*client.Client, *client.Session, error) {
	ctx, cancelWait := f.WithWaitDeadline(ctx)
	defer cancelWait()
	if err := g.SignIn(ctx); err != nil {
		return nil, nil, err
	}
	c, err := g.Dial()
	if err != nil {
		return nil, nil, err
	}
	var s *client.Session
	open := func(ctx context.Context) (err error) {
		s, err = f.Owner.open(ctx, c, append(opts, client.WithConfirmByHand(), client.WithTTL(f.Ttl))...)
		return err
	}
	err = f.awaitKey(ctx, g, c, func(ctx context.Context) error {
		// Check the disks through c. If each job that waits out an outage opened a second connection,
		// the jobs could use up the server's connections and lock out the operator.
		return runWatchingDisk(ctx, g, c, f, DiskNeed{Level: DiskRejectsSessions}, open)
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
// server answers. If the lock is not free, the error says what was in the way.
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

// WaitForLocks acquires one or more locks atomically, and shows progress meanwhile. See WaitForLock for
// the timeouts and errors.
func WaitForLocks(
	ctx context.Context, g *cli.Globals, c *client.Client, s *client.Session, names []string, f *Flags,
	opts []client.LockOption,
) ([]*client.Lock, error) {
	wait, cancel := WaitContext(ctx, g, c, f)
	defer cancel()
	stop := ShowWait(wait, g, s, names)
	locks, err := acquire(wait, s, names, f.WithRemainingWait(opts))
	stop()
	if ctx.Err() != nil || err == nil {
		return locks, err
	}
	timedOut := f.TimedWait && errors.Is(wait.Err(), context.DeadlineExceeded)
	switch {
	case errors.Is(err, client.ErrPermits):
		return nil, f.permitsError(ctx, c, names, err)
	case errors.Is(err, client.ErrDiskFull), errors.Is(err, client.ErrWaitTimeout):
		return nil, err
	case errors.Is(err, client.ErrExpired):
		// No server answered for a whole TTL. No lock was held, so this is not a loss.
		return nil, &exit.Error{Code: exit.Unreachable, Err: err}
	case timedOut && !errors.Is(err, client.ErrUnavailable) && servesReads(ctx, g, c, names[0]):
		return nil, exit.Errorf(exit.NotAcquired, "lock %s: the wait timed out", quoteNames(names))
	}
	return nil, err
}

// servesReads reports whether the cluster answers promptly. After dlm has given up by its own clock, that
// tells a busy lock from an outage, which has another exit code.
func servesReads(ctx context.Context, g *cli.Globals, c *client.Client, name string) bool {
	ctx, cancel := context.WithTimeout(ctx, min(cmp.Or(g.Connect, math.MaxInt64), giveup.OnServer(time.Second)))
	defer cancel()
	_, err := c.GetLock(ctx, name)
	return err == nil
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

// quoteNames prints the names of an acquire as the library's errors do.
func quoteNames(names []string) string {
	if len(names) == 1 {
		return fmt.Sprintf("%q", names[0])
	}
	return fmt.Sprintf("%q", names)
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
