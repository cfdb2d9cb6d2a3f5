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
		Short: "Make a script's lock shared or exclusive, without letting go",
		Long: `Changes how a script holds a lock. Nobody else gets it in between. With --shared, others that wait to share it join at once. With
--exclusive it waits until nobody else shares the lock, and goes before all others that wait. Of two holders that want it alone each
would wait for the other: so the second is refused, and still shares it.

The hold gets a new token. With --export it prints shell commands that set DLM_TOKEN, as 'acquire' does; other commands that are told
the old one fail with 70, and say which one the hold has now. After exit code 71 the hold is as it was.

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
				return usagef("--export has a form of its own: it does not go with -o")
			}
			h, err := which.find(name)
			if err != nil {
				return err
			}
			if _, ok, err := g.findAbove(h.lock); ok && which.session == 0 {
				if err != nil {
					return err
				}
				return usagef("the dlm lock that runs this command holds %q, and cannot change how\nA script that acquires it by 'dlm acquire' can", h.lock)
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
				fmt.Fprintf(stderr, "dlm: DLM_TOKEN still names the former token: 'export DLM_TOKEN=%d', or the next command fails. --export does that: eval \"$(dlm change ... --export)\"\n", v.Token)
			}
			return nil
		},
	}
	which.add(cmd)
	flags := cmd.Flags()
	flags.BoolVar(&f.shared, "shared", false, "hold it together with other shared holders from now on")
	flags.BoolVar(&f.exclusive, "exclusive", false, "hold it alone from now on")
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
		return nil, usagef("--exclusive means to have it alone: it does not go with --shared or --permits")
	case !f.exclusive && !f.shared && f.permits == 0:
		return nil, usagef("to what? Give --shared or --exclusive")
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
		return &exitError{exitNotAcquired, fmt.Errorf("lock %q: others share it, and go on doing so", l.Name())}
	}
	return err
}
