package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"dlm/client"
)

func newRenew(g *globals) *cobra.Command {
	f := &holdFlags{}
	var out format
	var limit time.Duration
	var text string
	cmd := &cobra.Command{
		Use:   "renew [NAME]",
		Short: "Renew a script's lock and print the remaining lease",
		Long: `Restarts the session's TTL and, with --hold-limit, the lock's hold limit. If the lock was lost,
prints the reason and exits with 70. Stop the protected work then, and run 'dlm release'.

A script that runs longer than the TTL must renew between its steps. 'dlm renew' and 'dlm check' are
also how a script notices a revocation. The next holder waits for 'dlm release', or until the lease
that was running at the time of the revocation expires.

` + sessionHelp + `

Inside 'dlm lock', the session is renewed automatically. There this command restarts the hold limit
even without --hold-limit, using its original duration.

` + exitCodeHelp,
		Example: `  dlm renew
  dlm renew nightly --session 3652135817312042 --token 3652135817330689 --hold-limit 5m
  dlm renew || { echo "lost, stopping" >&2; exit 70; }`,
		Args:              maybeName("renew"),
		ValidArgsFunction: g.completeLock,
		RunE: func(cmd *cobra.Command, args []string) error {
			name := strings.Join(args, "")
			var value *string
			if cmd.Flags().Changed("value") {
				value = &text
			}
			if a, ok, err := g.findAbove(cmp.Or(name, os.Getenv("DLM_LOCK"))); ok && f.session == 0 {
				if err != nil {
					return err
				}
				return g.renewInside(a, limit, value, out)
			}
			h, err := f.mustFind(name)
			if err != nil {
				return err
			}
			ctx, stop := untilSignal()
			defer stop()
			v, err := g.renewScript(ctx, &h, limit, value)
			for range 4 {
				// Somebody on another machine uses the session too. To renew twice does no harm.
				if !errors.Is(err, client.ErrFenced) {
					break
				}
				v, err = g.renewScript(ctx, &h, limit, value)
			}
			if err != nil {
				return err
			}
			// If this blocked, the script would resume after the lease that it was promised.
			return printResult(ctx, func() error { return out.print(v, holdTable(v)) })
		},
	}
	f.add(cmd)
	out.add(cmd)
	cmd.Flags().StringVar(&text, "value", "", "also set the lock's value, which 'dlm locks' and watchers see, to this `text`")
	cmd.Flags().Var(someTime{duration{&limit}}, "hold-limit", "restart the hold limit with this `duration` (default: leave it running)")
	return cmd
}

// renewScript renews a hold of a script.
func (g *globals) renewScript(ctx context.Context, h *hold, limit time.Duration, value *string) (holdView, error) {
	on, err := g.attach(ctx, h.session)
	if err != nil {
		return holdView{}, err
	}
	defer on.leave()
	l := h.in(on.s)
	if l == nil {
		return holdView{}, h.lost(ctx, g, on.s)
	}
	if value != nil {
		ask, cancel := g.bounded(ctx)
		defer cancel()
		if err := l.SetValue(ask, []byte(*value)); err != nil {
			return holdView{}, err
		}
	}
	return g.renewHold(ctx, on.c, on.s, l, limit)
}

// renewInside is for a command under `dlm lock`.
func (g *globals) renewInside(a above, limit time.Duration, value *string, out format) error {
	control, err := dialControl(a)
	if err != nil {
		return err
	}
	defer control.close()
	return g.withClient(func(ctx context.Context, c *client.Client) error {
		ask, enough := g.patient(ctx)
		defer enough()
		if value != nil {
			if _, err := control.send(ask, controlRequest{Op: "value", Data: []byte(*value)}); err != nil {
				return err
			}
		}
		if _, err := control.send(ask, controlRequest{Op: "renew", Limit: limit}); err != nil {
			return err
		}
		v, ok, err := look(ctx, c, a.lock, a.token)
		if err != nil {
			var o controlResponse
			o, err = control.roundTrip(ask, controlRequest{Op: "lease"})
			v, ok = localView(a.lock, a.token, a.session, o.Shared, o.Left), o.Left > 0
			v.Slots = o.Slots
		}
		if err == nil && !ok {
			err = &exitError{exitLost, fmt.Errorf("lock %q (token %d) was lost", a.lock, a.token)}
		}
		if err != nil {
			return err
		}
		return printResult(ctx, func() error { return out.print(v, holdTable(v)) })
	})
}
