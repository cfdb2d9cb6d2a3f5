package pools

import (
	"context"
	"fmt"
	"strconv"

	"github.com/spf13/cobra"

	dlmv1 "dlm/api/dlm/v1"
	"dlm/client"
	"dlm/cmd/dlm/internal/cli"
	"dlm/cmd/dlm/internal/cli/cmdline"
	"dlm/cmd/dlm/internal/cli/complete"
	"dlm/cmd/dlm/internal/cli/exit"
)

const waitHelp = `With --wait, dlm returns when those slots are free. It also waits for a lock-delay, and for an exclusive
hold of the pool unless it runs under that hold. It waits through an outage unless you pass
--connect-timeout. It exits with 71 when the time is up, and with 1 if somebody undoes the change
meanwhile. Ending the wait does not undo the change.`

func newSet(g *cli.Globals) *cobra.Command {
	ch := &change{g: g}
	var sizeText string
	cmd := &cobra.Command{
		Use:   "set NAME --size N",
		Short: "Define or resize a pool",
		Long: `Gives the pool NAME the slots 0 to N-1, also while it is in use. Size 0 pauses it.

A semaphore can become a pool under running jobs, but a lock that is held with --shared cannot. Waiters
get new slots at once. Holders keep their slots beyond the size, which are not granted again. A pool
with named slots changes only by 'dlm pools apply'.

` + waitHelp,
		Example: `  dlm pools set gpus --size 8
  dlm pools set gpus --size 2 --wait 1h`,
		ValidArgsFunction: complete.Pools(g),
		RunE: func(cmd *cobra.Command, args []string) error {
			args, err := ch.wait.arguments(cmd, args, 1, 1)
			if err != nil {
				return err
			}
			if !cmd.Flags().Changed("size") {
				return exit.Usagef("pools set: missing --size; usage: dlm pools %s", cmd.Use)
			}
			size, err := parseNumber("--size", sizeText, dlmv1.MaxPoolSlots)
			if err != nil {
				return err
			}
			ch.pool, ch.drain = args[0], beyondSize(size)
			ch.done, ch.doneIfAbsent = fmt.Sprintf("set the size to %d", size), fmt.Sprintf("defined with size %d", size)
			return ch.run(func(ctx context.Context, c *client.Client, by client.PoolOption) (uint64, error) {
				ctx, cancel := g.WithTimeout(ctx)
				defer cancel()
				return c.SetPoolSize(ctx, ch.pool, size, by)
			})
		},
	}
	cmd.Flags().StringVar(&sizeText, "size", "", "`number` of slots, from 0 to 1000")
	ch.wait.add(cmd)
	ch.out.Add(cmd)
	return cmd
}

func newRm(g *cli.Globals) *cobra.Command {
	ch := &change{g: g, done: "removed", doneIfAbsent: "there is no such pool, so nothing was removed"}
	cmd := &cobra.Command{
		Use:   "rm NAME",
		Short: "Remove a pool that is not in use",
		Long: `Makes NAME an ordinary lock again, and forgets its inventory and disabled slots. Exits with 71 while the pool has
holders or waiters, and with 0 if there is no such pool.`,
		Example:           `  dlm pools rm gpus`,
		Args:              cmdline.OneName("pools rm", "pool"),
		ValidArgsFunction: complete.Pools(g),
		RunE: func(_ *cobra.Command, args []string) error {
			ch.pool = args[0]
			return ch.run(func(ctx context.Context, c *client.Client, by client.PoolOption) (uint64, error) {
				ctx, cancel := g.WithTimeout(ctx)
				defer cancel()
				return 0, c.RemovePool(ctx, ch.pool, by)
			})
		},
	}
	ch.out.Add(cmd)
	return cmd
}

func parseNumber(what, text string, most uint64) (uint64, error) {
	n, err := strconv.ParseUint(text, 10, 64)
	if err != nil || n > most {
		return 0, exit.Usagef("invalid %s %q: must be a whole number from 0 to %d", what, text, most)
	}
	return n, nil
}
