package job

import (
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"
	"sync"
	"syscall"
	"time"

	dlmv1 "dlm/api/dlm/v1"
	"dlm/client"
	"dlm/cmd/dlm/internal/acquiring"
	"dlm/cmd/dlm/internal/explain"
	"dlm/cmd/dlm/internal/giveup"
	"dlm/cmd/dlm/internal/stdio"
	"dlm/cmd/dlm/internal/supervise"
	"dlm/cmd/internal/human"
)

// A cluster with a member of release 0.4 or older accepts no outcome with a release. There, dlm reports
// the exit status beforehand, forfeits a lock through its hold limit, and keeps one through its TTL.

// finishOnOldCluster replaces finish on such a cluster. left is the rest of --at-least, and the
// remaining arguments are for keepLocks.
func (f *jobFlags) finishOnOldCluster(locks []*client.Lock, ran ending, left time.Duration,
	signals <-chan os.Signal, interrupted bool, opts []client.LockOption,
) {
	if ran.code != supervise.NotRun {
		reportExit(locks, ran.code)
	}
	switch {
	case ran.lost != nil:
		if f.LockDelay > 0 || errors.Is(ran.lost, supervise.ErrHoldLimitNear) {
			forfeit(locks)
		}
		acquiring.Release(locks[0], lostReleaseTimeout)
	case ran.started && left > 0:
		keepLocks(signals, interrupted, f.Owner, locks, left, opts)
	default:
		acquiring.Release(locks[0], acquiring.ReleaseTimeout)
	}
}

// keepLocks keeps the locks held for the time left after COMMAND has ended (--at-least).
//
// After dlm exits, its session keeps the locks for at most one TTL. So dlm stays and renews until
// one TTL covers the rest, and then sets the hold limits and exits. If a signal interrupts that
// wait, dlm transfers the locks to a session with a longer TTL and exits at once. interrupted means
// that such a signal already arrived while COMMAND ran.
func keepLocks(
	signals <-chan os.Signal, interrupted bool, o acquiring.Owner, locks []*client.Lock, left time.Duration,
	opts []client.LockOption,
) {
	c := locks[0].Session().Client()
	defer c.Leave()
	end := time.Now().Add(left)
	covered := locks[0].Session().TTL() * 49 / 50 // with a margin for clock drift
	if left <= covered {
		expireAt(locks, end)
		return
	}
	if !interrupted {
		interrupted = sleepWhileHeld(signals, locks[0], left-covered)
	}
	if interrupted {
		keepWithoutWaiting(c, o, locks, end, opts)
	} else {
		expireAt(locks, end)
	}
}

// expireAt sets the locks' hold limits so that they expire at end.
func expireAt(locks []*client.Lock, end time.Time) {
	ctx, cancel := context.WithTimeout(context.Background(), giveup.OnServer(acquiring.ReleaseTimeout))
	defer cancel()
	for _, l := range locks {
		if err := l.Renew(ctx, max(time.Until(end), time.Millisecond)); err != nil {
			fmt.Fprintf(stdio.Stderr, "dlm: cannot set the lock's end time; it will expire with its TTL: %s\n",
				explain.Text(err))
		}
	}
}

// keepWithoutWaiting transfers the locks, and tells the user how long they will stay held.
func keepWithoutWaiting(
	c *client.Client, o acquiring.Owner, locks []*client.Lock, end time.Time, opts []client.LockOption,
) {
	ctx, cancel := context.WithTimeout(context.Background(), giveup.OnServer(acquiring.ReleaseTimeout))
	defer cancel()
	until, err := transfer(ctx, c, o, locks, end, opts)
	if err != nil {
		until = time.Now().Add(locks[0].Session().TTL())
		fmt.Fprintf(stdio.Stderr, "dlm: interrupted, and cannot extend the lock; it will expire with its TTL: %s\n",
			explain.Text(err))
	}
	fmt.Fprintf(stdio.Stderr, "dlm: --at-least keeps %s locked for another %s, until %s\n",
		namesOf(locks), human.Span(time.Until(until)), until.Format(time.TimeOnly))
}

// sleepWhileHeld returns early if the lock is lost, or with true if a signal asks dlm to exit.
func sleepWhileHeld(signals <-chan os.Signal, l *client.Lock, stay time.Duration) (ended bool) {
	timer := time.NewTimer(stay)
	defer timer.Stop()
	for {
		select {
		case <-timer.C:
			return false
		case <-l.Context().Done():
			return false
		case sig := <-signals:
			if isTermination(sig) {
				return true
			}
		}
	}
}

// isTermination reports whether a signal asks dlm to exit.
func isTermination(sig os.Signal) bool {
	return sig == syscall.SIGTERM || sig == syscall.SIGINT || sig == syscall.SIGHUP || sig == syscall.SIGQUIT
}

// transfer hands the locks over to a new session, whose TTL lasts until end without keep-alives, or
// is the longest that the cluster allows. No other client gets the locks in between. It returns the
// time at which they will expire.
func transfer(
	ctx context.Context, c *client.Client, o acquiring.Owner, locks []*client.Lock, end time.Time,
	opts []client.LockOption,
) (until time.Time, err error) {
	s, err := acquiring.OpenWithCappedTTL(ctx, c, (time.Until(end)*51/50).Truncate(time.Second)+time.Second, o.Label())
	if err != nil {
		return until, err
	}
	if until = time.Now().Add(s.TTL()); until.After(end) {
		until = end
	}
	for _, l := range locks {
		limit := max(time.Until(end), time.Millisecond)
		opts := append(opts[:len(opts):len(opts)], client.Wait(acquiring.ReleaseTimeout), client.HoldLimit(limit))
		got := make(chan error, 1)
		go func() {
			_, err := s.Lock(ctx, l.Name(), opts...)
			got <- err
		}()
		if err := handOverWhenQueued(ctx, c, l, s.ID(), got); err != nil {
			return until, err
		}
	}
	return until, nil
}

// handOverWhenQueued hands l over as soon as the session is in its queue. got delivers the result of
// that session's acquire. A shared lock may be granted without waiting, and then l is just released.
func handOverWhenQueued(ctx context.Context, c *client.Client, l *client.Lock, session uint64, got <-chan error) error {
	for {
		select {
		case err := <-got:
			if err == nil {
				err = l.Unlock(ctx)
			}
			return err
		case <-time.After(5 * time.Millisecond):
		}
		info, err := c.GetLock(ctx, l.Name())
		if err != nil {
			return err
		}
		if slices.ContainsFunc(info.GetWaiters(), func(w *dlmv1.Waiter) bool { return w.GetSession() == session }) {
			if _, err := l.HandOver(ctx, session); err != nil {
				return err
			}
			return <-got
		}
	}
}

func namesOf(locks []*client.Lock) string {
	names := make([]string, len(locks))
	for i, l := range locks {
		names[i] = human.Printable(l.Name())
	}
	return strings.Join(names, " and ")
}

// The report of an exit status delays the release by at most reportSteps times reportStep. A server
// that is only slow has the report by then, and logs it ahead of the release that follows. Waiting in
// steps keeps a stall of this process from using up the time before the report is sent.
const (
	reportSteps = 6
	reportStep  = 50 * time.Millisecond
)

// reportExit records the command's exit status in the history of each lock. It must precede the end
// of the holds: the client sends a release ahead of other requests, and the server does not record a
// short hold without a report. Errors do not matter, and a server of an earlier release returns one.
func reportExit(locks []*client.Lock, status int) {
	answered := make(chan struct{}, len(locks))
	for _, l := range locks {
		report := &dlmv1.ReportExit{Lock: l.Name(), Token: l.Token(), Status: uint32(status)}
		request := &dlmv1.Request{Op: &dlmv1.Request_ReportExit{ReportExit: report}}
		go func() {
			// The request ends with the session at the latest.
			_, _ = l.Session().Request(context.Background(), "report the exit status", request)
			answered <- struct{}{}
		}()
	}
	step := time.NewTicker(reportStep)
	defer step.Stop()
	for pending, steps := len(locks), reportSteps; pending > 0 && steps > 0; {
		select {
		case <-answered:
			pending--
		case <-step.C:
			steps--
		}
	}
}

// forfeit makes the server end the holds as losses, so that their lock-delay applies and the
// history has the true reason. dlm stops a command shortly before its lock expires, and closing the
// session then would count as a voluntary release. Errors do not matter: a hold that the server does
// not hear about expires by itself.
func forfeit(locks []*client.Lock) {
	ctx, cancel := context.WithTimeout(context.Background(), giveup.OnServer(acquiring.ReleaseTimeout))
	defer cancel()
	var all sync.WaitGroup
	for _, l := range locks {
		all.Go(func() {
			_ = l.Renew(ctx, time.Millisecond)
			select {
			case <-l.Context().Done():
				_ = l.Unlock(ctx) // returns when the server has ended the hold
			case <-ctx.Done():
			}
		})
	}
	all.Wait()
}
