package script

import (
	"cmp"
	"context"
	"errors"
	"os"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"dlm/client"
	"dlm/cmd/dlm/internal/cli"
	"dlm/cmd/dlm/internal/cli/cmdline"
	"dlm/cmd/dlm/internal/cli/complete"
	"dlm/cmd/dlm/internal/cli/exit"
	"dlm/cmd/dlm/internal/cli/stdio"
	"dlm/cmd/dlm/internal/hold/enclosing"
	"dlm/cmd/dlm/internal/hold/scripthold"
	"dlm/cmd/dlm/internal/view/output"
)

func NewRenew(g *cli.Globals) *cobra.Command {
	f := &scripthold.Flags{}
	var out output.Format
	var limit time.Duration
	var text string
	cmd := &cobra.Command{
		Use:   "renew [NAME]",
		Short: "Renew a script's lock and print the remaining lease",
		Long: `Restarts the session's TTL and, with --hold-limit, the lock's hold limit. If the lock was lost,
prints the reason and exits with 70.

After exit code 70, stop the protected work and release that lock. Without NAME, dlm also exits with 70 while any other
lock of the session is revoked and not yet released. It still renews the rest.

A script that runs longer than the TTL must renew between its steps. 'dlm renew' and 'dlm check' are
also how a script notices a revocation. The next holder waits for 'dlm release', or until the lease
that was running at the time of the revocation expires.

` + sessionHelp + `

Inside 'dlm lock', the session is renewed automatically. There this command restarts the hold limit
even without --hold-limit, using its original duration. It exits with 2 for a limit that is too short to
both work and stop in: under 10 s at the default TTL, or under twice an explicit --kill-after.`,
		Example: `  dlm renew
  dlm renew nightly --session 3933610794022698 --token 3652135817330689
  dlm renew --hold-limit 5m
  dlm renew || { echo "lost, stopping" >&2; exit 70; }`,
		Args:              cmdline.OptionalLockName("renew"),
		ValidArgsFunction: complete.Lock(g),
		RunE: func(cmd *cobra.Command, args []string) error {
			name := strings.Join(args, "")
			var value *string
			if cmd.Flags().Changed("value") {
				value = &text
			}
			if a, ok, err := enclosing.Find(g, cmp.Or(name, os.Getenv("DLM_LOCK"))); ok && f.Session == 0 {
				if err != nil {
					return err
				}
				return renewEnclosing(g, a, limit, value, out)
			}
			h, err := f.FindAttachable(name)
			if err != nil {
				return err
			}
			ctx, stop := exit.UntilSignal()
			defer stop()
			v, err := renewScript(ctx, g, &h, name == "", limit, value)
			for range 4 {
				// A command on another machine may have fenced us. Renewing again is harmless.
				if !errors.Is(err, client.ErrFenced) {
					break
				}
				v, err = renewScript(ctx, g, &h, name == "", limit, value)
			}
			if err != nil {
				return err
			}
			// PrintResult has a timeout: if printing blocked, the script could resume after its lease
			// has expired.
			return stdio.PrintResult(ctx, func() error { return out.Print(v, holdTable(v)) })
		},
	}
	f.Add(cmd)
	out.Add(cmd)
	cmd.Flags().StringVar(&text, "value", "",
		"also set the lock's value, which 'dlm locks' and watchers see, to this `text`")
	cmd.Flags().Var(cmdline.PositiveDuration(&limit), "hold-limit",
		"restart the hold limit with this `duration` (default: leave it running)")
	return cmd
}

// renewScript renews a hold of a script. With all, it also reports the revocations of its other holds.
func renewScript(
	ctx context.Context, g *cli.Globals, h *scripthold.Hold, all bool, limit time.Duration, value *string,
) (HoldView, error) {
	attached, err := scripthold.Attach(ctx, g, h.Session)
	if err != nil {
		return HoldView{}, err
	}
	defer attached.Detach()
	l := h.FindIn(attached.Session)
	if l == nil && all {
		if err := checkRevocations(ctx, g, attached.Session); err != nil {
			return HoldView{}, err
		}
	}
	if l == nil {
		return HoldView{}, h.LossError(ctx, g, attached.Session)
	}
	if value != nil {
		callCtx, cancel := g.WithTimeout(ctx)
		defer cancel()
		if err := l.SetValue(callCtx, []byte(*value)); err != nil {
			return HoldView{}, err
		}
	}
	if all {
		return renewAll(ctx, g, attached, l, limit)
	}
	return renewHold(ctx, g, attached.Client, attached.Session, l, limit)
}

// renewEnclosing renews the hold of an enclosing `dlm lock`, through its control socket.
func renewEnclosing(g *cli.Globals, a enclosing.Hold, limit time.Duration, value *string, out output.Format) error {
	control, err := enclosing.Dial(a)
	if err != nil {
		return err
	}
	defer control.Close()
	return g.WithClient(func(ctx context.Context, c *client.Client) error {
		callCtx, cancelTimeout := g.WithExplicitTimeout(ctx)
		defer cancelTimeout()
		if value != nil {
			if _, err := control.Send(callCtx, enclosing.Request{Op: "value", Data: []byte(*value)}); err != nil {
				return err
			}
		}
		if _, err := control.Send(callCtx, enclosing.Request{Op: "renew", Limit: limit}); err != nil {
			return err
		}
		v, ok, err := readHold(ctx, c, a.Lock, a.Token)
		if err != nil {
			var o enclosing.Response
			o, err = control.RoundTrip(callCtx, enclosing.Request{Op: "lease"})
			v, ok = localView(a.Lock, a.Token, a.Session, o.Shared, o.Left), o.Left > 0
			v.setSlots(o.Slots, o.Named)
		}
		if err == nil && !ok {
			err = exit.Errorf(exit.Lost, "lock %q (token %d) was lost", a.Lock, a.Token)
		}
		if err != nil {
			return err
		}
		return stdio.PrintResult(ctx, func() error { return out.Print(v, holdTable(v)) })
	})
}
