package pools

import (
	"context"
	"errors"

	"github.com/spf13/cobra"

	dlmv1 "dlm/api/dlm/v1"
	"dlm/client"
	"dlm/cmd/dlm/internal/cli"
	"dlm/cmd/dlm/internal/cli/complete"
	"dlm/cmd/dlm/internal/cli/exit"
)

func newDisable(g *cli.Globals) *cobra.Command {
	ch := &change{g: g, done: "disabled"}
	var why string
	cmd := &cobra.Command{
		Use:   "disable NAME {SLOT... | --select SELECTOR}",
		Short: "Take slots out of service",
		Long: `Adds a reason to slots of the pool NAME, in one change. A SLOT is a name, or a number from 0.

A slot is not granted while it has a reason, whatever the size becomes. Its holder keeps it until the
release. Give each drain a --why of its own, so that 'dlm pools enable' can end just that one. A slot
takes up to 4 reasons, and a missing --why is one too. Slots that were disabled without one need a --why
to join another drain. Only a pool without names may reject waiters. With several slots, put --wait after them.

` + waitHelp,
		Example:           `  dlm pools disable gpus 3 --why "the fan is broken" --wait`,
		ValidArgsFunction: complete.PoolAndSlot(g, client.PoolInfo.SlotInService),
		RunE: func(cmd *cobra.Command, args []string) error {
			if err := ch.selectSlots(cmd, args, 1); err != nil {
				return err
			}
			if err := checkWhy(why); err != nil {
				return err
			}
			return ch.run(func(ctx context.Context, c *client.Client, by client.PoolOption) (uint64, error) {
				ctx, cancel := g.WithTimeout(ctx)
				defer cancel()
				if err := ch.resolveSlots(ctx, c); err != nil {
					return 0, err
				}
				if ch.selector != "" {
					return 0, ch.disableMatches(ctx, c, why, by)
				}
				return c.DisableSlots(ctx, ch.pool, ch.words, why, by)
			})
		},
	}
	cmd.Flags().StringVar(&why, "why", "", "reason to show to waiters and in 'dlm pools', and to write to the server's log")
	addSelect(g, cmd, &ch.selector, "disable the named slots that meet all terms, as in host=rack3")
	ch.wait.add(cmd)
	ch.out.Add(cmd)
	return cmd
}

func checkWhy(why string) error {
	if len(why) > dlmv1.MaxSlotTextBytes {
		return exit.Usagef("--why has %d bytes, at most %d are allowed", len(why), dlmv1.MaxSlotTextBytes)
	}
	return nil
}

func (ch *change) disableMatches(ctx context.Context, c *client.Client, why string, by client.PoolOption) (err error) {
	ch.changed, err = c.DisableMatches(ctx, ch.pool, ch.selector, why, by)
	if errors.Is(err, client.ErrUnsupported) { // log format 10 keeps one reason per slot, so skip disabled slots
		names := ch.choose(ch.before.SlotInService)
		if len(names) == 0 {
			return nil
		}
		_, err = c.DisableSlots(ctx, ch.pool, names, why, by)
	}
	return err
}
