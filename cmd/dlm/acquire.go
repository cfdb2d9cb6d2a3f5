package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"strings"
	"sync"
	"time"

	"github.com/spf13/cobra"

	dlmv1 "dlm/api/dlm/v1"
	"dlm/client"
	"dlm/cmd/internal/human"
	"dlm/internal/steady"
)

const sessionHelp = `No process keeps the lock's session alive. It expires one TTL after the last dlm command that
used it. Each command attaches to the session briefly. Concurrent commands on one machine take turns.
Across machines, the later command takes over the session and the earlier one may exit with 70.`

func newAcquire(g *globals) *cobra.Command {
	f := &lockFlags{}
	var out format
	var export exportFlag
	var session uint64
	cmd := &cobra.Command{
		Use:   "acquire NAME",
		Short: "Acquire a lock for a script and leave it held",
		Long: `Acquires the lock NAME and exits, leaving it held for --ttl. Extend it with 'dlm renew' and
release it with 'dlm release'. Prefer 'dlm lock' when the work is a single command: it renews
automatically and terminates the command if the lock is lost.

` + sessionHelp + `

Prints the fencing token and the session ID. With --export, prints shell commands that set DLM_LOCK,
DLM_TOKEN and DLM_SESSION, which are the defaults for renew, change, release, check, append and rm, and
for a semaphore DLM_SLOTS. If the lock is not acquired, the printed commands change no variable and fail
with dlm's exit code, so that 'eval' fails too. If the result cannot be printed within 5s, dlm
releases the lock and fails.

With --session, dlm waits in the queue under a temporary session, so other commands can use your
session meanwhile.

` + exitCodeHelp,
		Example: `  e=$(dlm acquire nightly --ttl 10m --export) || exit; eval "$e"
  dlm acquire deploy --try --ttl 1m -o json
  dlm acquire second --session "$DLM_SESSION"`,
		Args:              oneName("acquire", "lock"),
		ValidArgsFunction: g.completeLock,
		RunE: func(cmd *cobra.Command, args []string) error {
			opts, err := f.options(cmd, owner{cmd.CommandPath(), os.Getppid()})
			if err != nil {
				return err
			}
			switch {
			case export != "" && cmd.Flags().Changed("output"):
				return usagef("--export cannot be combined with -o")
			case session != 0 && f.ttl != 0:
				return usagef("--ttl cannot be combined with --session: session %d already has a TTL", session)
			}
			show := func(v holdView) error { return out.print(v, holdTable(v)) }
			if export != "" {
				show = func(v holdView) error {
					_, err := fmt.Println(dialects[string(export)].export(v, g.given(cmd)))
					return err
				}
			}
			return g.runAcquire(f, args[0], session, opts, show)
		},
	}
	f.add(g, cmd, true)
	out.add(cmd)
	export.add(cmd)
	cmd.Flags().Var(number{&session}, "session", "use the existing session with this `id`")
	return cmd
}

// oneName is the arguments' check of a verb that takes one name.
func oneName(verb, what string) cobra.PositionalArgs {
	return func(cmd *cobra.Command, args []string) error {
		switch {
		case len(args) == 0:
			return fmt.Errorf("%s: missing %s argument; usage: %s", verb, what, strings.TrimSuffix(cmd.UseLine(), " [flags]"))
		case len(args) > 1:
			return fmt.Errorf("%s: expected one %s, but got %d: %s", verb, what, len(args), strings.Join(args, " "))
		}
		return nil
	}
}

// maybeName is the arguments' check of a verb that goes by DLM_LOCK when it is given no name. An empty one is a script's
// variable that is not set: that must not mean another lock.
func maybeName(verb string) cobra.PositionalArgs {
	return func(_ *cobra.Command, args []string) error {
		switch {
		case len(args) > 1:
			return fmt.Errorf("%s: expected one lock, but got %d: %s", verb, len(args), strings.Join(args, " "))
		case len(args) == 1 && args[0] == "":
			return fmt.Errorf("%s: the lock name is empty; omit the argument to use DLM_LOCK", verb)
		}
		return nil
	}
}

func (g *globals) runAcquire(f *lockFlags, name string, session uint64, opts []client.LockOption, show func(holdView) error) error {
	if err := refuseOwn(session); err != nil {
		return err
	}
	a, ok, err := g.findAbove(name)
	if err != nil {
		return err
	}
	if ok {
		if control, err := dialControl(a); err == nil { // else that dlm lock has ended, and we are what it left behind
			control.close()
			return &exitError{exitNotAcquired, fmt.Errorf("lock %q is already held by the enclosing 'dlm lock' (token %d); there is no need to acquire it", name, a.token)}
		}
	}
	ctx, stop := untilSignal()
	defer stop()
	if session != 0 {
		return g.acquireIn(ctx, f, name, session, opts, show)
	}
	c, s, err := g.open(ctx, f)
	if err != nil {
		return err
	}
	l, err := g.take(ctx, c, s, name, f, opts)
	if err == nil {
		err = g.showHold(ctx, c, s, l, f, show)
	}
	if err != nil {
		_ = c.Close() // nobody would know of the hold
		return err
	}
	c.Leave()
	return nil
}

// showHold prints a new hold. We may have waited for long: the script gets a whole TTL.
func (g *globals) showHold(ctx context.Context, c *client.Client, s *client.Session, l *client.Lock, f *lockFlags, show func(holdView) error) error {
	f.warnOfMissingSlots(l)
	v, err := g.renewHold(ctx, c, s, l, f.holdLimit)
	if err != nil {
		return err
	}
	if err = printResult(ctx, func() error { return show(v) }); err != nil {
		return fmt.Errorf("released the lock again because the result could not be printed: %w", err)
	}
	return nil
}

// acquireIn acquires a lock in a session that a script has already. Its other commands go on meanwhile: each that takes the session over
// ends the wait, which then begins anew. Its place in the queue is kept (keepPlace).
func (g *globals) acquireIn(ctx context.Context, f *lockFlags, name string, session uint64, opts []client.LockOption, show func(holdView) error) error {
	began := time.Now()
	h := hold{lock: name, session: session}
	var place sync.WaitGroup
	defer place.Wait()
	queue, leave := context.WithCancel(ctx)
	defer leave()
	for first := true; ; first = false {
		on, err := g.attachFor(ctx, f, first, session)
		if err != nil {
			return err
		}
		l := h.in(on.s)
		if l != nil && first {
			on.leave()
			return &exitError{exitNotAcquired, fmt.Errorf("session %d already holds %q (token %d); use 'dlm renew' or 'dlm release'", session, name, h.token)}
		}
		if l != nil { // granted when we had to let another command have the session, or below
			if err = g.showHold(ctx, on.c, on.s, l, f, show); err != nil {
				giveBack(on, l)
				return err
			}
			on.leave()
			return nil
		}
		on.done()
		if first && !f.try {
			place.Go(func() { g.keepPlace(queue, f.owner, name, session, opts) })
		}
		_, err = g.take(ctx, on.c, on.s, name, f, opts)
		switch {
		case err == nil: // take the session over anew, now in our turn: nobody fences us off before the script knows of its lock
		case errors.Is(err, client.ErrFenced):
			if f.limited {
				f.wait = max(f.wait-time.Since(began), time.Millisecond)
				opts = append(opts[:len(opts):len(opts)], client.Wait(f.wait))
				began = time.Now()
			}
		default:
			giveBack(on, nil)
			return err
		}
		on.c.Leave()
	}
}

// giveBack leaves a script's session as it was.
func giveBack(on *loan, l *client.Lock) {
	ctx, cancel := context.WithTimeout(context.Background(), releaseTimeout)
	defer cancel()
	if l != nil {
		_ = l.Unlock(ctx)
	}
	settle(ctx, on.s)
	on.leave()
}

// settle waits until what the library still had to say has arrived: the cancel of an acquire that was given up, and the
// release if that was granted all the same. Each goes ahead of the request that is answered here.
func settle(ctx context.Context, s *client.Session) {
	for range 2 {
		if _, err := s.Request(ctx, "settle", keepAlive()); err != nil {
			return
		}
	}
}

func keepAlive() *dlmv1.Request {
	return &dlmv1.Request{Op: &dlmv1.Request_KeepAlive{KeepAlive: &dlmv1.KeepAlive{}}}
}

// renewHold renews the session and, unless limit is 0, the hold limit.
func (g *globals) renewHold(ctx context.Context, c *client.Client, s *client.Session, l *client.Lock, limit time.Duration) (holdView, error) {
	ask, cancel := g.bounded(ctx)
	defer cancel()
	var err error
	if limit > 0 {
		err = l.Renew(ask, limit)
	} else {
		_, err = s.Request(ask, "renew", keepAlive())
	}
	if err != nil {
		return holdView{}, err
	}
	v, ok, err := look(ctx, c, l.Name(), l.Token())
	if err != nil {
		end, held := l.LeaseEnd()
		v, ok, err = localView(l.Name(), l.Token(), s.ID(), l.Shared(), end-steady.Now()), held, nil
		v.Slots = l.Slots()
	}
	if !ok {
		h := hold{lock: l.Name(), session: s.ID(), token: l.Token()}
		err = h.lost(ctx, g, s)
	}
	return v, err
}

func holdTable(v holdView) func(w io.Writer) {
	return func(w io.Writer) {
		left := human.Span(v.left)
		if v.limited {
			left += " (hold limit)"
		}
		pairs(w, "lock", human.Printable(v.Lock), "token", v.Token, "session", v.Session, "mode", v.Mode, "ends in", left)
		if len(v.Slots) > 0 {
			pairs(w, "slots", joinSlots(v.Slots))
		}
	}
}
