package main

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"dlm/client"
)

// changeFlags say what a hold is to become.
type changeFlags struct {
	lockFlags
	exclusive bool
}

func newChange(g *globals) *cobra.Command {
	which, f := &holdFlags{}, &changeFlags{}
	var out format
	var export exportFlag
	cmd := &cobra.Command{
		Use:   "change [NAME]",
		Short: "Upgrade or downgrade a script's lock without releasing it",
		Long: `Changes the mode of a script's lock atomically. --shared downgrades it, and shared waiters at
the front of the queue join immediately. --exclusive upgrades it: the request goes to the front of the
queue and waits for the other holders to release. Two concurrent upgrades would deadlock, so the second
one fails and keeps its shared hold.

The hold gets a new token. --export prints shell commands that update DLM_TOKEN, as for 'dlm acquire'.
Commands that use the old token exit with 70 and report the new one. After exit code 71 the hold is
unchanged.

` + sessionHelp + `

` + exitCodeHelp,
		Example: `  e=$(dlm change --shared --export) || exit; eval "$e"
  e=$(dlm change --exclusive --wait 10s --export) || exit; eval "$e"`,
		Args:              maybeName("change"),
		ValidArgsFunction: g.completeLock,
		RunE: func(cmd *cobra.Command, args []string) error {
			name := strings.Join(args, "")
			opts, err := f.check(cmd)
			if err != nil {
				return err
			}
			if export != "" && cmd.Flags().Changed("output") {
				return usagef("--export cannot be combined with -o")
			}
			h, err := which.find(name)
			if err != nil {
				return err
			}
			if _, ok, err := g.findAbove(h.lock); ok && which.session == 0 {
				if err != nil {
					return err
				}
				return usagef("cannot change the mode of %q, which the enclosing 'dlm lock' holds\nAcquire the lock with 'dlm acquire' instead", h.lock)
			}
			if h, err = which.mustFind(name); err != nil {
				return err
			}
			v, err := g.runChange(h, f, opts)
			if err != nil {
				return err
			}
			// The script may be working under the lock, so the hold stays even if this fails.
			err = printResult(cmd.Context(), func() error {
				if export == "" {
					return out.print(v, holdTable(v))
				}
				_, err := fmt.Println(dialects[string(export)].export(v, g.given(cmd)))
				return err
			})
			if err != nil {
				return fmt.Errorf("lock %q is now held with token %d, but the result could not be printed: %w", v.Lock, v.Token, err)
			}
			if old, _ := numberFromEnv("DLM_TOKEN"); old != 0 && h.token == old && old != v.Token && which.token == 0 && out != "json" && export == "" && !g.quiet {
				fmt.Fprintf(stderr, "dlm: DLM_TOKEN still has the old token, so the next command would fail. Run 'export DLM_TOKEN=%d', "+
					"or use: eval \"$(dlm change ... --export)\"\n", v.Token)
			}
			return nil
		},
	}
	which.add(cmd)
	flags := cmd.Flags()
	flags.BoolVar(&f.shared, "shared", false, "downgrade to a shared hold")
	flags.BoolVar(&f.exclusive, "exclusive", false, "upgrade to an exclusive hold")
	f.addPermits(flags)
	f.addWait(g, flags)
	out.add(cmd)
	export.add(cmd)
	return cmd
}

// check says what is wrong with the flags, and what the library is told.
func (f *changeFlags) check(cmd *cobra.Command) ([]client.LockOption, error) {
	switch {
	case f.exclusive && (f.shared || f.permits > 0):
		return nil, usagef("--exclusive cannot be combined with --shared or --permits")
	case !f.exclusive && !f.shared && f.permits == 0:
		return nil, usagef("missing mode: pass --shared or --exclusive")
	}
	f.shared = !f.exclusive
	permits, err := f.permitOptions()
	if err != nil {
		return nil, err
	}
	wait, err := f.waitOptions(cmd)
	if f.shared {
		return permits, err // it need not wait
	}
	return wait, err
}

// runChange changes a hold of a script. Other commands of the script may use the session while this one waits; the wait then begins anew.
func (g *globals) runChange(h hold, f *changeFlags, opts []client.LockOption) (holdView, error) {
	ctx, stop := untilSignal()
	defer stop()
	began := time.Now()
	for first := true; ; first = false {
		on, err := g.attachFor(ctx, &f.lockFlags, first, h.session)
		if err != nil {
			return holdView{}, err
		}
		l := h.in(on.s)
		if l == nil {
			err = h.lost(ctx, g, on.s)
		} else if f.shared {
			ask, cancel := g.bounded(ctx)
			err = l.Downgrade(ask, opts...)
			cancel()
		}
		if err != nil {
			on.leave()
			return holdView{}, err
		}
		if l.Shared() == f.shared {
			defer on.leave()
			return g.renewHold(ctx, on.c, on.s, l, 0)
		}
		on.done()
		err = g.upgrade(ctx, on, l, f, opts)
		switch {
		case err == nil: // take the session over anew, now in our turn: the script has to learn of its token
		case errors.Is(err, client.ErrFenced):
			if f.limited {
				f.wait = max(f.wait-time.Since(began), time.Millisecond)
				opts = append(opts[:len(opts):len(opts)], client.Wait(f.wait))
				began = time.Now()
			}
		default:
			settleUpgrade(on)
			return holdView{}, err
		}
		h.token = 0 // it may have been granted a moment before
		on.c.Leave()
	}
}

// settleUpgrade sees to it that a wait that was given up leaves nothing in the queue.
func settleUpgrade(on *loan) {
	ctx, cancel := context.WithTimeout(context.Background(), releaseTimeout)
	defer cancel()
	settle(ctx, on.s)
	on.leave()
}

// upgrade waits until nobody else shares the lock, and tells that it waits.
func (g *globals) upgrade(ctx context.Context, on *loan, l *client.Lock, f *changeFlags, opts []client.LockOption) error {
	wait, cancel := g.waiting(ctx, on.c, &f.lockFlags)
	defer cancel()
	stop := g.showWait(wait, on.c, on.s.ID(), []string{l.Name()})
	err := l.Upgrade(wait, opts...)
	stop()
	timedOut := f.limited && errors.Is(wait.Err(), context.DeadlineExceeded) && !errors.Is(err, client.ErrUnavailable)
	switch {
	case err == nil || ctx.Err() != nil:
		return err
	case errors.Is(err, client.ErrUpgrade):
		return &exitError{exitNotAcquired, err}
	case errors.Is(err, client.ErrNotAcquired), errors.Is(err, client.ErrWaitTimeout), timedOut:
		return &exitError{exitNotAcquired, fmt.Errorf("lock %q: cannot upgrade while other clients hold it", l.Name())}
	}
	return err
}
