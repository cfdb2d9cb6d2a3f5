package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math"
	"os"
	"os/signal"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"time"

	dlmv1 "dlm/api/dlm/v1"
	"dlm/client"
	"dlm/cmd/internal/human"
)

// open begins a session for a lock that f describes.
func (g *globals) open(ctx context.Context, f *lockFlags) (*client.Client, *client.Session, error) {
	c, err := g.dial()
	if err != nil {
		return nil, nil, err
	}
	ctx, enough := f.reach(ctx)
	defer enough()
	ctx, cancel := g.bounded(ctx)
	defer cancel()
	var s *client.Session
	err = g.heed(ctx, f, needSession, func(ctx context.Context) (err error) {
		opts := []client.SessionOption{f.owner.label(), client.WithConfirmByHand()}
		s, err = c.OpenSession(ctx, append(opts, client.WithTTL(f.ttl))...)
		if err == nil && f.ttl == 0 && f.atLeast > 0 && !c.RecordsOutcomes() {
			s, err = reopenToKeep(ctx, s, f.atLeast, opts)
		}
		return err
	})
	if err != nil {
		_ = c.Close()
		return nil, nil, err
	}
	return c, s, nil
}

// errSilent is why a wait ends that would otherwise ride out a server that is away.
var errSilent = fmt.Errorf("the server stopped responding: %w", context.DeadlineExceeded)

// lateness is how much later than the wait timeout, by the cluster's clock, we give up by our own.
const lateness = 300 * time.Millisecond

// take acquires a lock, and tells that it waits. The bounds that the user has set hold whether or not a server answers. An error says
// who has the lock, if that is why.
func (g *globals) take(ctx context.Context, c *client.Client, s *client.Session, name string, f *lockFlags, opts []client.LockOption) (*client.Lock, error) {
	locks, err := g.takeAll(ctx, c, s, []string{name}, f, opts)
	if err != nil {
		return nil, err
	}
	return locks[0], nil
}

// takeAll is take for one lock or several.
func (g *globals) takeAll(ctx context.Context, c *client.Client, s *client.Session, names []string, f *lockFlags, opts []client.LockOption) ([]*client.Lock, error) {
	wait, cancel := g.waiting(ctx, c, f)
	defer cancel()
	stop := g.showWait(wait, c, s.ID(), names)
	locks, err := acquire(wait, s, names, opts)
	stop()
	if ctx.Err() != nil || err == nil {
		return locks, err
	}
	timedOut := f.limited && errors.Is(wait.Err(), context.DeadlineExceeded)
	switch {
	case errors.Is(err, client.ErrPermits):
		return nil, &exitError{exitUsage, fmt.Errorf("%s\nAll concurrent holders must use the same --permits, or none. Run 'dlm locks' to see the current value", say(err))}
	case errors.Is(err, client.ErrDiskFull):
		return nil, err
	case errors.Is(err, client.ErrExpired):
		// Waiting, we heard nothing for a whole TTL.
		return nil, &exitError{exitUnreachable, err}
	case errors.Is(err, client.ErrNotAcquired), errors.Is(err, client.ErrWaitTimeout), timedOut && !errors.Is(err, client.ErrUnavailable):
		patience := cmp.Or(g.connect, math.MaxInt64)
		if timedOut {
			patience = min(patience, time.Second)
		}
		ask, enough := context.WithTimeout(ctx, patience)
		defer enough()
		info, name, e := waitedFor(ask, c, s.ID(), names)
		if e == nil && timedOut {
			err = &exitError{exitNotAcquired, fmt.Errorf("lock %q: the wait timed out", name)}
		}
		if e == nil {
			err = fmt.Errorf("%w\n%s", err, capital(describe(info)))
		}
	}
	return nil, err
}

// waiting is ctx for a wait for a lock: its own bound holds whether a server answers or not, and so does --connect-timeout.
func (g *globals) waiting(ctx context.Context, c *client.Client, f *lockFlags) (context.Context, context.CancelFunc) {
	wait, cancel := context.WithCancelCause(ctx)
	end := func() { cancel(nil) }
	if f.try || f.limited {
		bound := cmp.Or(g.connect, math.MaxInt64)
		if f.limited {
			bound = max(time.Until(f.until(time.Now())), 0) + lateness
		}
		var enough context.CancelFunc
		wait, enough = context.WithTimeout(wait, bound)
		end = func() { enough(); cancel(nil) }
	}
	if g.asked && g.connect > 0 && !f.try {
		go g.watchSilence(wait, c, cancel)
	}
	return wait, end
}

// watchSilence ends a wait when no server has answered for --connect-timeout.
func (g *globals) watchSilence(ctx context.Context, c *client.Client, end context.CancelCauseFunc) {
	for ctx.Err() == nil {
		ask, enough := context.WithTimeout(ctx, g.connect)
		_, err := c.Status(ask)
		enough()
		if err != nil && ctx.Err() == nil {
			end(errSilent)
			return
		}
		select {
		case <-ctx.Done():
		case <-time.After(max(g.connect/4, 100*time.Millisecond)):
		}
	}
}

func capital(s string) string { return strings.ToUpper(s[:1]) + s[1:] }

// describe says in a sentence who has a lock and how many wait.
func describe(l client.LockInfo) string {
	text := "it is free now"
	switch holders := l.GetHolders(); {
	case len(holders) > 0:
		h := viewHolder(holders[0], l.Stamp)
		text = fmt.Sprintf("it is held by %s for %s (lease expires in %s, token %d)", h.who(), human.Span(h.age), human.Span(h.left), h.Token)
		if h.Revoked {
			text = fmt.Sprintf("it was revoked from %s, which has not acknowledged yet (at most %s more)", h.who(), human.Span(h.left))
		}
		if h.Kept {
			text = fmt.Sprintf("it is kept for another %s, the rest of the minimum hold time of %s (%s)", human.Span(h.left), h.who(), h.state())
		}
		if n := len(holders) - 1; n > 0 {
			text += fmt.Sprintf(" and %d more", n)
		}
	case between(l.Stamp, l.GetDelayedUntil()) > 0:
		text = fmt.Sprintf("its last holder lost it, and the lock-delay ends in %s", human.Span(between(l.Stamp, l.GetDelayedUntil())))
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

// Nothing is shown of a wait that is shorter than patience; where it cannot be taken back again, not before it is a second.
const patience = 500 * time.Millisecond

// showWait says for whom we wait and how long, until stop is called: on a terminal all the time, elsewhere once, so that a log does not
// look like a hang. If we wait for ourselves it says so at once.
func (g *globals) showWait(ctx context.Context, c *client.Client, session uint64, names []string) (stop func()) {
	if g.quiet {
		return func() {}
	}
	line := &statusLine{}
	ctx, cancel := context.WithCancel(ctx)
	done := make(chan struct{})
	began := time.Now()
	next := 2 * patience
	if line.shown() {
		next = patience
	}
	own, _ := numberFromEnv("DLM_SESSION")
	self := own != 0 && own != session // who waits in that session itself has the lock, and waits to have it alone
	if self {
		next = patience / 5
	}
	go func() {
		defer close(done)
		defer line.clear()
		// A long queue is a long answer: who waits for long asks less often.
		for ; ; next = min(time.Second+time.Since(began)/30, 10*time.Second) {
			select {
			case <-ctx.Done():
				return
			case <-time.After(next):
			}
			ask, enough := context.WithTimeout(ctx, 2*time.Second)
			info, name, err := waitedFor(ask, c, session, names)
			enough()
			if ctx.Err() != nil {
				return
			}
			if self && err == nil && heldByScript(info) {
				line.clear()
				fmt.Fprintf(stderr, "dlm: this script already holds lock %q (session in DLM_SESSION); waiting for its lease to expire. "+
					"Run 'dlm release' to release it.\n", name)
				if !line.shown() {
					return
				}
			}
			self = false
			why := whom(info, err, session)
			if why == "" { // nobody has it
				if full, _ := lacksRoom(ctx, c, needSession); full {
					why = ": " + g.full()
				}
			}
			text := fmt.Sprintf("dlm: waiting %s so far for %q%s", human.Span(time.Since(began)), name, why)
			switch {
			case line.shown():
				line.set(text)
			case time.Since(began) >= 2*patience:
				fmt.Fprintln(stderr, text)
				return
			}
		}
	}()
	return func() { cancel(); <-done }
}

// heldByScript: the holder is the session of the script that started us.
func heldByScript(l client.LockInfo) bool {
	own, _ := numberFromEnv("DLM_SESSION")
	return slices.ContainsFunc(l.GetHolders(), func(h *dlmv1.Holder) bool { return h.GetSession() == own })
}

// whom is the reason to wait, the longest part last: the line may be cut.
func whom(l client.LockInfo, err error, session uint64) string {
	if err != nil {
		return ": no server responds"
	}
	text, ahead := "", 0
	for _, w := range l.GetWaiters() {
		if w.GetSession() == session {
			break
		}
		ahead++
	}
	if ahead > 0 {
		text = fmt.Sprintf(", %d ahead in the queue", ahead)
	}
	holders := slices.DeleteFunc(slices.Clone(l.GetHolders()), func(h *dlmv1.Holder) bool { return h.GetSession() == session })
	if len(holders) == 0 {
		return text
	}
	h := viewHolder(holders[0], l.Stamp)
	state := "held"
	if h.Revoked {
		state = "revoked, held"
	}
	if h.Kept {
		text += fmt.Sprintf(": %s, and kept for another %s by ", h.state(), human.Span(h.left))
	} else {
		text += fmt.Sprintf(": %s for %s (lease expires in %s) by ", state, human.Span(h.age), human.Span(h.left))
	}
	if n := len(holders) - 1; n > 0 {
		text += fmt.Sprintf("%d others and ", n)
	}
	return text + h.who()
}

// showSilence says, on a terminal, that no server answers, until ctx has ended.
func (g *globals) showSilence(ctx context.Context) (stop func()) {
	line := &statusLine{}
	if !line.shown() {
		return func() {}
	}
	done := make(chan struct{})
	began := time.Now()
	go func() {
		defer close(done)
		defer line.clear()
		for {
			select {
			case <-ctx.Done():
				return
			case <-time.After(patience):
			}
			if g.refusing.Load() {
				line.clear() // that is said elsewhere
			} else if ctx.Err() == nil {
				line.set(fmt.Sprintf("dlm: no response from %s for %s", g.server, human.Span(time.Since(began))))
			}
		}
	}()
	return func() { <-done }
}

// statusLine is a line on the terminal that is written over; nowhere if standard error is none.
type statusLine struct{ dirty bool }

func (s *statusLine) shown() bool { return isTerminal(os.Stderr) }

func (s *statusLine) set(text string) {
	if width := terminalWidth(os.Stderr); len([]rune(text)) >= width {
		text = string([]rune(text)[:max(width-1, 0)])
	}
	fmt.Fprintf(stderr, "\r\x1b[K%s", text)
	s.dirty = true
}

func (s *statusLine) clear() {
	if s.dirty {
		fmt.Fprint(stderr, "\r\x1b[K")
		stderr.flush(flushBriefly) // later it would erase what is printed next
		s.dirty = false
	}
}

// releaseTimeout bounds how long a finished dlm still tries to say so. After it the lock ends with its TTL.
const releaseTimeout = 3 * time.Second

// release closes the session: that releases the lock, and confirms a revoke. A lock that is not released is no reason to
// hide the command's exit code.
func release(l *client.Lock, patience time.Duration) {
	ctx, cancel := context.WithTimeout(context.Background(), patience)
	defer cancel()
	if err := l.Session().Close(ctx); err != nil && !errors.Is(err, client.ErrLost) {
		fmt.Fprintf(stderr, "dlm: cannot release the lock; it will expire with its TTL: %s\n", say(err))
	}
}

// signalCause is the cause of a context that a signal ended.
type signalCause struct{ sig syscall.Signal }

func (s *signalCause) Error() string {
	return "interrupted by signal " + strconv.Itoa(int(s.sig)) + ", " + s.sig.String()
}

// untilSignal is a context that ends with the first signal that means "stop"; ignored ones stay ignored.
func untilSignal() (context.Context, func()) {
	ctx, cancel := context.WithCancelCause(context.Background())
	got := make(chan os.Signal, 1)
	for _, sig := range []syscall.Signal{syscall.SIGHUP, syscall.SIGINT, syscall.SIGQUIT, syscall.SIGTERM} {
		if !signal.Ignored(sig) {
			signal.Notify(got, sig)
		}
	}
	go func() {
		select {
		case sig := <-got:
			cancel(&signalCause{sig.(syscall.Signal)})
		case <-ctx.Done():
		}
	}()
	return ctx, func() { signal.Stop(got); cancel(nil) }
}
