package script

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"dlm/client"
	"dlm/cmd/dlm/internal/cli"
	"dlm/cmd/dlm/internal/cli/cmdline"
	"dlm/cmd/dlm/internal/cli/complete"
	"dlm/cmd/dlm/internal/cli/exit"
	"dlm/cmd/dlm/internal/cli/stdio"
	"dlm/cmd/dlm/internal/hold/acquiring"
	"dlm/cmd/dlm/internal/hold/enclosing"
	"dlm/cmd/dlm/internal/hold/scripthold"
	"dlm/cmd/dlm/internal/view/explain"
	"dlm/cmd/dlm/internal/view/output"
)

// changeFlags select the new mode of a hold.
type changeFlags struct {
	acquiring.Flags
	exclusive bool
}

func NewChange(g *cli.Globals) *cobra.Command {
	selector, f := &scripthold.Flags{}, &changeFlags{}
	var out output.Format
	var export exportFlag
	cmd := &cobra.Command{
		Use:   "change [NAME]",
		Short: "Upgrade or downgrade a script's lock without releasing it",
		Long: `Upgrades or downgrades a script's lock atomically, without releasing it. The hold gets a new token.

--shared downgrades it, and shared waiters at
the front of the queue join immediately. --exclusive upgrades it: the request goes to the front of the
queue and waits for the other holders to release. Two concurrent upgrades would deadlock, so the second
one fails and keeps its shared hold. --permits and --pool also downgrade. If a pool has too few slots in
service, that fails, and the hold stays exclusive. A hold of a pool with named slots cannot change its mode.

--export prints shell commands that update DLM_TOKEN, as for 'dlm acquire'.
Commands that use the old token exit with 70 and report the new one. After exit code 71 the hold is
unchanged.

` + sessionHelp,
		Example: `  e=$(dlm change --shared --export) || exit; eval "$e"
  e=$(dlm change --exclusive --wait 10s --export) || exit; eval "$e"`,
		Args:              cmdline.OptionalLockName("change"),
		ValidArgsFunction: complete.Lock(g),
		RunE: func(cmd *cobra.Command, args []string) error {
			name := strings.Join(args, "")
			opts, err := f.changeOptions(cmd)
			if err != nil {
				return err
			}
			if export != "" && cmd.Flags().Changed("output") {
				return exit.Usagef("--export cannot be combined with -o")
			}
			h, err := selector.Find(name)
			if err != nil {
				return err
			}
			if _, ok, err := enclosing.Find(g, h.Lock); ok && selector.Session == 0 {
				if err != nil {
					return err
				}
				return exit.Usagef("cannot change the mode of %q, which the enclosing 'dlm lock' holds\n"+
					"Acquire the lock with 'dlm acquire' instead", h.Lock)
			}
			if h, err = selector.FindAttachable(name); err != nil {
				return err
			}
			v, err := runChange(g, h, f, opts)
			if err != nil {
				return err
			}
			// The script may be working under the lock, so the hold stays even if this fails.
			err = stdio.PrintResult(cmd.Context(), func() error {
				if export == "" {
					return out.Print(v, holdTable(v))
				}
				_, err := fmt.Println(exportCode(export.dialect(), v, g.ConnectionVariables()))
				return err
			})
			if err != nil {
				return fmt.Errorf("lock %q is now held with token %d, but the result could not be printed: %w",
					v.Lock, v.Token, err)
			}
			scriptGetsToken := out == "json" || export != ""
			if selector.LeavesEnvTokenStale(h.Token, v.Token) && !scriptGetsToken && !g.Quiet {
				fmt.Fprintf(stdio.Stderr, "dlm: DLM_TOKEN still has the old token, so the next command would fail. "+
					"Run 'export DLM_TOKEN=%d', "+
					"or use: eval \"$(dlm change ... --export)\"\n", v.Token)
			}
			return nil
		},
	}
	selector.Add(cmd)
	flags := cmd.Flags()
	flags.BoolVar(&f.Shared, "shared", false, "downgrade to a shared hold")
	flags.BoolVar(&f.exclusive, "exclusive", false, "upgrade to an exclusive hold")
	f.AddPermits(flags)
	f.AddWait(g, flags)
	out.Add(cmd)
	export.add(cmd, exportHoldUsage)
	return cmd
}

// changeOptions validates the flags, and returns the options for the upgrade or downgrade.
func (f *changeFlags) changeOptions(cmd *cobra.Command) ([]client.LockOption, error) {
	switch {
	case f.exclusive && (f.Shared || f.Permits > 0):
		return nil, exit.Usagef("--exclusive cannot be combined with --shared or --permits")
	case f.exclusive && f.Pool:
		return nil, exit.Usagef("--exclusive cannot be combined with --pool")
	case !f.exclusive && !f.Shared && !f.TakesSlots():
		return nil, exit.Usagef("missing mode: pass --shared or --exclusive")
	}
	f.Shared = !f.exclusive
	permits, err := f.PermitOptions()
	if err != nil {
		return nil, err
	}
	wait, err := f.WaitOptions(cmd)
	if f.Shared {
		return permits, err // a downgrade never waits
	}
	return wait, err
}

// runChange changes the mode of a script's hold. Another command of the script that attaches to the
// session cancels a waiting upgrade, so the loop starts it again.
func runChange(g *cli.Globals, h scripthold.Hold, f *changeFlags, opts []client.LockOption) (HoldView, error) {
	ctx, stop := exit.UntilSignal()
	defer stop()
	began := time.Now()
	for first := true; ; first = false {
		attached, err := scripthold.AttachForWait(ctx, g, &f.Flags, first, h.Session)
		if err != nil {
			return HoldView{}, err
		}
		l := h.FindIn(attached.Session)
		if l == nil {
			err = h.LossError(ctx, g, attached.Session)
		} else if f.Shared {
			err = downgrade(ctx, g, attached.Client, l, f, opts)
		}
		if err != nil {
			attached.Detach()
			return HoldView{}, err
		}
		if l.Shared() == f.Shared {
			defer attached.Detach()
			return renewHold(ctx, g, attached.Client, attached.Session, l, 0)
		}
		attached.EndTurn()
		err = upgrade(ctx, g, attached, l, f, opts)
		switch {
		case err == nil:
		// Attach again. The script's other commands on this machine then wait, so none of them can take
		// over the session before we read the new token.
		case errors.Is(err, client.ErrFenced):
			if f.TimedWait {
				f.Wait = max(f.Wait-time.Since(began), time.Millisecond)
				opts = append(opts[:len(opts):len(opts)], client.Wait(f.Wait))
				began = time.Now()
			}
		default:
			abandonAcquire(attached, nil)
			return HoldView{}, err
		}
		h.Token = 0 // the upgrade may have been granted, with a new token
		attached.Client.Leave()
	}
}

func downgrade(
	ctx context.Context, g *cli.Globals, c *client.Client, l *client.Lock, f *changeFlags, opts []client.LockOption,
) error {
	ctx, cancel := g.WithTimeout(ctx)
	defer cancel()
	if f.Pool && l.Shared() { // there is nothing to change, but the lock must be a pool
		_, err := c.GetPool(ctx, l.Name())
		return err
	}
	err := l.Downgrade(ctx, opts...)
	if errors.Is(err, client.ErrPermits) {
		return explain.WithHint(err, "The hold is still exclusive.")
	}
	return err
}

// upgrade waits until the other holders have released the lock, and shows progress meanwhile.
func upgrade(
	ctx context.Context, g *cli.Globals, attached *scripthold.Attachment, l *client.Lock, f *changeFlags,
	opts []client.LockOption,
) error {
	wait, cancel := acquiring.WaitContext(ctx, g, attached.Client, &f.Flags)
	defer cancel()
	stop := acquiring.ShowWait(wait, g, attached.Session, []string{l.Name()})
	err := l.Upgrade(wait, f.WithRemainingWait(opts)...)
	stop()
	timedOut := f.TimedWait && errors.Is(wait.Err(), context.DeadlineExceeded) && !errors.Is(err, client.ErrUnavailable)
	switch {
	case err == nil || ctx.Err() != nil:
		return err
	case errors.Is(err, client.ErrUpgrade):
		return &exit.Error{Code: exit.NotAcquired, Err: err}
	case errors.Is(err, client.ErrNotAcquired), errors.Is(err, client.ErrWaitTimeout), timedOut:
		var why string
		if refusal, ok := errors.AsType[*client.Error](err); ok && refusal.Detail != "" {
			why = ": " + refusal.Detail
		}
		const format = "lock %q: cannot upgrade while other clients hold it, or during a lock-delay%s"
		return exit.Errorf(exit.NotAcquired, format, l.Name(), why)
	}
	return err
}
