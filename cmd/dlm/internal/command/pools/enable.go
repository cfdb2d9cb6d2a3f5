package pools

import (
	"context"
	"errors"
	"fmt"

	"github.com/spf13/cobra"

	dlmv1 "dlm/api/dlm/v1"
	"dlm/client"
	"dlm/cmd/dlm/internal/cli"
	"dlm/cmd/dlm/internal/cli/complete"
	"dlm/cmd/dlm/internal/cli/exit"
	"dlm/cmd/dlm/internal/cli/stdio"
	"dlm/cmd/dlm/internal/view/explain"
	"dlm/internal/shell"
)

func newEnable(g *cli.Globals) *cobra.Command {
	ch := &change{g: g, done: "enabled", enables: true}
	var why string
	var e client.Enabling
	cmd := &cobra.Command{
		Use:   "enable NAME [SLOT... | --select SELECTOR]",
		Short: "Return disabled slots to service",
		Long: `Removes reasons from some slots of the pool NAME, or else from all. A slot returns to service when it
has no reason left, and a named one returns dirty.

Say which reason is over with --why, so that a device stays out if it is also broken or in another
drain. You can omit --why and --all only for listed slots that have one reason each.

A waiter can get the slots at once. One that needs more keeps its place in the queue. If that leaves
the pool blocked, dlm prints a warning, and still exits with 0.`,
		Example: `  dlm pools enable gpus 2 3
  dlm pools enable gpus --why "new driver"`,
		ValidArgsFunction: complete.PoolAndSlot(g, client.PoolInfo.SlotDisabled),
		RunE: func(cmd *cobra.Command, args []string) error {
			if err := ch.selectSlots(cmd, args, 0); err != nil {
				return err
			}
			e.Slots, e.Selector, e.WholePool = ch.words, ch.selector, len(ch.words) == 0 && ch.selector == ""
			if cmd.Flags().Changed("why") {
				e.Why = &why
			}
			if err := checkEnabling(ch.pool, e); err != nil {
				return err
			}
			ch.reportsSelection = e.Why != nil || len(e.Slots) == 0
			return ch.run(func(ctx context.Context, c *client.Client, by client.PoolOption) (uint64, error) {
				ctx, cancel := g.WithTimeout(ctx)
				defer cancel()
				if err := ch.resolveSlots(ctx, c); err != nil {
					return 0, err
				}
				return 0, ch.enable(ctx, c, e, by)
			})
		},
	}
	addSelect(g, cmd, &ch.selector, "change the named slots that meet all terms, as in host=rack3")
	cmd.Flags().StringVar(&why, "why", "", "remove only the reason with exactly this `text`")
	cmd.Flags().BoolVar(&e.All, "all", false, "remove all reasons, also those of broken devices")
	ch.out.Add(cmd)
	return cmd
}

func checkEnabling(pool string, e client.Enabling) error {
	switch {
	case e.Why != nil && e.All:
		return exit.Usagef("--why cannot be combined with --all")
	case e.Why != nil:
		return checkWhy(*e.Why)
	case !e.All && len(e.Slots) == 0:
		return exit.Usagef("say which reason is over with --why, or pass --all to return broken devices too; "+
			"'dlm pools %s' lists the reasons", shell.Quote(pool))
	}
	return nil
}

func (ch *change) enable(ctx context.Context, c *client.Client, e client.Enabling, by client.PoolOption) (err error) {
	ch.changed, err = c.Enable(ctx, ch.pool, e, by)
	switch {
	case errors.Is(err, client.ErrUnsupported):
		return ch.enableOneReason(ctx, c, e, by)
	case errors.Is(err, client.ErrInvalid) && e.Why == nil && !e.All:
		return explain.WithHint(err, fmt.Sprintf("Nothing was changed. Say which reason is over with --why, "+
			"or pass --all. 'dlm pools %s' lists them.", shell.Quote(ch.pool)))
	case err == nil && e.Why != nil && len(ch.changed) == 0: // no failure, because the command may be a repeat
		fmt.Fprintf(stdio.Stderr, "dlm: warning: nothing was changed, because none of these slots has the reason %q; "+
			"'dlm pools %s' lists the reasons\n", *e.Why, shell.Quote(ch.pool))
	}
	return err
}

// enableOneReason is the fallback for log format 10, in which a slot has only one reason, and enabling the
// slot always removes it.
func (ch *change) enableOneReason(ctx context.Context, c *client.Client, e client.Enabling, by client.PoolOption) error {
	switch {
	case e.Selector != "":
		e.Slots = ch.choose(func(slot uint64) bool {
			reasons := ch.before.Reasons(slot)
			return len(reasons) == 1 && (e.All || reasons[0].GetWhy() == *e.Why)
		})
	case ch.reportsSelection:
		err := &client.Error{Reason: dlmv1.Reason_REASON_UNSUPPORTED, Detail: dlmv1.ReasonsUnsupported}
		return explain.WithHint(err, "Nothing was changed. Until then, use --select, or list the slots without --why.")
	}
	if len(e.Slots) == 0 {
		return nil
	}
	return c.EnableSlots(ctx, ch.pool, e.Slots, by)
}
