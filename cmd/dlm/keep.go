package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"
	"sync/atomic"
	"syscall"
	"time"

	dlmv1 "dlm/api/dlm/v1"
	"dlm/client"
	"dlm/cmd/internal/human"
)

// openFor opens a session that lasts for so long without a sign of life, or for as long as the cluster allows.
func openFor(ctx context.Context, c *client.Client, ttl time.Duration, opts ...client.SessionOption) (*client.Session, error) {
	with := func(ttl time.Duration) []client.SessionOption {
		return append(opts[:len(opts):len(opts)], client.WithTTL(ttl))
	}
	s, err := c.OpenSession(ctx, with(ttl)...)
	if !errors.Is(err, client.ErrInvalid) {
		return s, err
	}
	st, e := c.Status(ctx)
	if most := time.Duration(st.GetLimits().GetMaxTtlNanos()); e == nil && most > 0 && most < ttl {
		return c.OpenSession(ctx, with(most)...)
	}
	return s, err
}

// keep leaves locks that nobody uses any more held for a while (--at-least). What the TTL does not cover dlm stays for. Who sends it a signal
// need not wait for that: a session that lasts longer gets the locks. asked: somebody has, while COMMAND ran.
func keep(signals <-chan os.Signal, asked bool, c *client.Client, locks []*client.Lock, left time.Duration, opts []client.LockOption) {
	end := time.Now().Add(left)
	ctx, cancel := context.WithCancel(context.Background())
	defer cancel()
	ttl := locks[0].Session().TTL()
	if stay := left - ttl*49/50; stay > 0 && (asked || stayFor(signals, locks[0], stay)) {
		ctx, cancel = context.WithTimeout(ctx, releaseTimeout)
		defer cancel()
		until, err := bequeath(ctx, c, locks, end, opts)
		if err != nil {
			until = time.Now().Add(ttl)
			fmt.Fprintf(stderr, "dlm: interrupted, and cannot extend the lock; it will expire with its TTL: %s\n", say(err))
		}
		fmt.Fprintf(stderr, "dlm: --at-least keeps %s locked for another %s, until %s\n", namesOf(locks), human.Span(time.Until(until)), until.Format(time.TimeOnly))
		c.Leave()
		return
	}
	ctx, cancel = context.WithTimeout(ctx, releaseTimeout)
	defer cancel()
	for _, l := range locks {
		if err := l.Renew(ctx, max(time.Until(end), time.Millisecond)); err != nil {
			fmt.Fprintf(stderr, "dlm: cannot set the lock's end time; it will expire with its TTL: %s\n", say(err))
		}
	}
	c.Leave()
}

// ends says whether a signal asks dlm to end.
func ends(sig os.Signal) bool {
	return sig == syscall.SIGTERM || sig == syscall.SIGINT || sig == syscall.SIGHUP || sig == syscall.SIGQUIT
}

// notedEnd passes signals on, and notes that one asked dlm to end.
func notedEnd(arriving <-chan os.Signal) (signals <-chan os.Signal, asked *atomic.Bool) {
	on := make(chan os.Signal, cap(arriving))
	asked = new(atomic.Bool)
	go func() {
		for sig := range arriving {
			if ends(sig) {
				asked.Store(true)
			}
			on <- sig
		}
	}()
	return on, asked
}

// stayFor returns early if the lock is lost, or with true if a signal asks dlm to end.
func stayFor(signals <-chan os.Signal, l *client.Lock, stay time.Duration) (ended bool) {
	timer := time.NewTimer(stay)
	defer timer.Stop()
	for {
		select {
		case <-timer.C:
			return false
		case <-l.Context().Done():
			return false
		case sig := <-signals:
			if ends(sig) {
				return true
			}
		}
	}
}

// bequeath hands the locks over to a session that keeps them until then, without anybody, or for the longest TTL that the cluster allows. Nobody
// else gets them in between.
func bequeath(ctx context.Context, c *client.Client, locks []*client.Lock, end time.Time, opts []client.LockOption) (until time.Time, err error) {
	s, err := openFor(ctx, c, (time.Until(end)*51/50).Truncate(time.Second)+time.Second, client.WithLabel(label(os.Getpid())))
	if err != nil {
		return until, err
	}
	if until = time.Now().Add(s.TTL()); until.After(end) {
		until = end
	}
	for _, l := range locks {
		opts := append(opts[:len(opts):len(opts)], client.Wait(releaseTimeout), client.HoldLimit(max(time.Until(end), time.Millisecond)))
		got := make(chan error, 1)
		go func() {
			_, err := s.Lock(ctx, l.Name(), opts...)
			got <- err
		}()
		if err := handTo(ctx, c, l, s.ID(), got); err != nil {
			return until, err
		}
	}
	return until, nil
}

// handTo hands a lock to a session as soon as it waits for it. If both can share it, that may have it already.
func handTo(ctx context.Context, c *client.Client, l *client.Lock, session uint64, got <-chan error) error {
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
