package pools

import (
	"context"
	"errors"
	"fmt"
	"io"
	"iter"

	"github.com/spf13/cobra"

	"dlm/client"
	"dlm/cmd/dlm/internal/cli"
	"dlm/cmd/dlm/internal/cli/cmdline"
	"dlm/cmd/dlm/internal/cli/complete"
	"dlm/cmd/dlm/internal/cli/exit"
	"dlm/cmd/dlm/internal/config/poolfile"
	"dlm/cmd/dlm/internal/hold/enclosing"
	"dlm/cmd/dlm/internal/view/explain"
	"dlm/cmd/dlm/internal/view/listing"
	"dlm/cmd/dlm/internal/view/output"
)

// New returns `dlm pools`.
func New(g *cli.Globals) *cobra.Command {
	var out output.Format
	var prefix, selector string
	var asFile bool
	cmd := &cobra.Command{
		Use:   "pools [NAME]",
		Short: "List, resize and repair pools of slots",
		Long: `Lists the pools that you may read, and their disabled slots. With NAME, shows each slot of that pool
with its holder.

A pool is a semaphore whose size the cluster stores. Jobs take its slots with --pool. 'dlm pools apply'
gives the slots names and attributes, by which jobs can --select them.

A slot is in service if it is below the size and not disabled. It is draining if it is out of service,
but still held. A pool without a slot in service is paused. One with a free slot is blocked if its next
waiter needs more slots than are in service. Further tables show lock-delays, and what blocks the next
waiter of each pool.

Changes need the pools permission. They take nothing from a holder, and are safe to repeat. Unless the
pool is paused, set or disable rejects the waiters that need more slots than are in service for them, and
reports their number. A pool with named slots keeps such waiters and lets others pass. It is blocked
while they wait, and a table names their selectors and the disabled slots.`,
		Example: `  dlm pools
  dlm pools gpus -o json`,
		Args:              cmdline.Arguments(0, 1),
		ValidArgsFunction: complete.Pools(g),
		RunE: func(cmd *cobra.Command, args []string) error {
			switch {
			case asFile && len(args) == 0:
				return exit.Usagef("--inventory needs a pool's name")
			case asFile && cmd.Flags().Changed("output"):
				return exit.Usagef("--inventory cannot be combined with -o")
			case selector != "" && len(args) == 0:
				return exit.Usagef("--select needs a pool's name")
			case selector != "" && asFile:
				return exit.Usagef("--inventory cannot be combined with --select: " +
					"applied with --prune, the file would remove the other slots")
			case len(args) == 0:
				return list(g, out, prefix)
			case prefix != "":
				return exit.Usagef("--prefix cannot be combined with a pool's name")
			case asFile:
				return withAdvice(printInventory(g, args[0]))
			}
			return withAdvice(show(g, out, args[0], selector))
		},
	}
	out.Add(cmd)
	cmd.Flags().StringVar(&prefix, "prefix", "", "list only the pools whose names start with this `text`")
	cmd.Flags().BoolVar(&asFile, "inventory", false, "print the named slots of NAME as a file for 'dlm pools apply'")
	addSelect(g, cmd, &selector, "show only the slots of NAME that meet all terms, as in os=ios")
	cmd.AddCommand(newApply(g), newSet(g), newDisable(g), newEnable(g), newRm(g))
	return cmd
}

func list(g *cli.Globals, out output.Format, prefix string) error {
	all := []View{}
	err := g.WithClient(func(ctx context.Context, c *client.Client) error {
		read := func(ctx context.Context) iter.Seq2[client.PoolInfo, error] { return c.Pools(ctx, prefix) }
		err := listing.ForEach(ctx, g, read, func(p client.PoolInfo) { all = append(all, viewOf(p)) })
		if err == nil {
			explainQueues(ctx, c, all)
		}
		return err
	})
	if err != nil {
		return err
	}
	return out.Print(all, func(w io.Writer) {
		poolTable(w, all)
		delayTable(w, all)
		blockedTable(w, all)
		shortageTable(w, all)
	})
}

func show(g *cli.Globals, out output.Format, name, selector string) error {
	var v View
	err := g.Call(func(ctx context.Context, c *client.Client) error {
		p, err := c.GetPool(ctx, name)
		if err != nil {
			return err
		}
		l, err := c.ExplainLock(ctx, name, 0)
		if err != nil {
			return err
		}
		v = viewOf(p)
		v.Slots = slotsOf(l)
		v.nameSlots()
		v.explain(l)
		if selector == "" {
			return nil
		}
		matches, err := matchesIn(p, selector)
		v.keepOnly(matches)
		return err
	})
	if err != nil {
		return err
	}
	return out.Print([]View{v}, func(w io.Writer) {
		poolTable(w, []View{v})
		delayTable(w, []View{v})
		slotTable(w, v)
		blockedTable(w, []View{v})
		shortageTable(w, []View{v})
	})
}

func printInventory(g *cli.Globals, name string) error {
	return g.Call(func(ctx context.Context, c *client.Client) error {
		p, err := c.GetPool(ctx, name)
		if err != nil {
			return err
		}
		if !p.GetNamed() {
			return exit.Errorf(exit.Absent, "the pool %q has no inventory; 'dlm pools apply' names its slots", name)
		}
		_, err = fmt.Print(poolfile.Format(name, client.NamedSlots(p.GetInventory())))
		return err
	})
}

// withAdvice replaces the usual advice for an error, where that does not fit a pool.
func withAdvice(err error) error {
	switch {
	case explain.HasHint(err):
	case errors.Is(err, client.ErrNotFound):
		return explain.WithHint(err, "Run 'dlm pools' to list the pools.")
	case errors.Is(err, client.ErrInvalid) && enclosing.ExceededLimit(err) == 0: // no limit is to blame
		return explain.WithHint(err, "")
	case errors.Is(err, client.ErrInUse):
		return explain.WithHint(err, "Nothing was changed. Run 'dlm locks' to see the holders and waiters.")
	case errors.Is(err, client.ErrLimit):
		return explain.WithHint(err, "The limits on pools, disabled slots and their reasons are fixed. 'dlm limits' shows the others.")
	}
	return err
}
