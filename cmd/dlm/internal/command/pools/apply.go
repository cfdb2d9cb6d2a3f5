package pools

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"

	"github.com/spf13/cobra"

	"dlm/client"
	"dlm/cmd/dlm/internal/cli"
	"dlm/cmd/dlm/internal/cli/cmdline"
	"dlm/cmd/dlm/internal/cli/exit"
	"dlm/cmd/dlm/internal/config/poolfile"
	"dlm/cmd/dlm/internal/view/explain"
	"dlm/cmd/dlm/internal/view/output"
)

// applyFlags are the flags of `dlm pools apply`.
type applyFlags struct {
	dryRun, prune, merge, nameHeld bool
	out                            output.Format
}

func newApply(g *cli.Globals) *cobra.Command {
	f := &applyFlags{}
	cmd := &cobra.Command{
		Use:   "apply FILE",
		Short: "Define or change a pool of named slots",
		Long: `Stores the inventory in the YAML file FILE (- for standard input) in one change, and prints what
changes. It is safe to repeat.

'dlm pools NAME --inventory' prints such a file:

  pool: phones
  slots:
    - {name: pixel-a, os: android, nfc: yes, serial: 0123}
    - {name: iphone-a, os: ios, serial: C3}

Each slot has a unique name that is not a number. It keeps its number and its marks, however the file is
ordered. The key "number" chooses the number of a new slot. All other keys are attributes, which --select
matches and jobs get as variables. A key starts with a-z, has only a-z, 0-9 and _, and is not "dirty".

Values are text, exactly as typed, without commas or control characters. Only a pasted no-break space
becomes a space, and a zero-width space is dropped. An unquoted null is refused. All readers of the pool
see the values, so store no secrets.

With --merge, the file lists only what changes. Other slots and other attributes stay, and the value ""
removes an attribute. The cluster merges in one step, so concurrent merges lose nothing.

Exits with 2 for a bad file, and with 71 if a held slot would be changed or removed. Drain that slot with
'dlm pools disable --wait' first. While the whole pool is held exclusively, attributes may change. A changed
slot becomes dirty. Waiters that too few slots match afterwards are rejected.`,
		Example: `  echo '{pool: rigs, slots: [{name: a}, {name: b}]}' >rigs.yaml &&
    dlm pools apply rigs.yaml`,
		Args: cmdline.Arguments(1, 1),
		RunE: func(_ *cobra.Command, args []string) error { return f.run(g, args[0]) },
	}
	cmd.Flags().BoolVar(&f.dryRun, "dry-run", false, "print the changes or the refusal, but change nothing")
	cmd.Flags().BoolVar(&f.prune, "prune", false, "remove the slots that the file lacks")
	cmd.Flags().BoolVar(&f.merge, "merge", false, "change only the slots and attributes that the file lists")
	cmd.Flags().BoolVar(&f.nameHeld, "name-held", false,
		"give a pool its first names while it has holders, in which case the file must order the slots as they do")
	f.out.Add(cmd)
	return cmd
}

func (f *applyFlags) run(g *cli.Globals, path string) error {
	if f.merge && f.prune {
		return exit.Usagef("--merge keeps the slots that the file lacks, and --prune removes them; pass one of them")
	}
	file, err := readInventory(path)
	if err != nil {
		return exit.Usagef("%w", err)
	}
	var applied client.Applied
	err = g.Call(func(ctx context.Context, c *client.Client) (err error) {
		applied, err = c.ApplyInventory(ctx, file.Pool, file.Slots, f.options()...)
		return err
	})
	switch {
	case errors.Is(err, client.ErrInvalid), errors.Is(err, client.ErrLimit), errors.Is(err, client.ErrUnsupported):
		return explain.WithHint(err, "Nothing was changed.")
	case err != nil:
		return withAdvice(err)
	}
	v := viewApplied(file.Pool, applied, f.dryRun)
	return f.out.Print(v, v.table)
}

func (f *applyFlags) options() []client.PoolOption {
	opts := []client.PoolOption{client.PoolBy(cli.Operator())}
	if f.dryRun {
		opts = append(opts, client.PoolDryRun())
	}
	if f.prune {
		opts = append(opts, client.PoolPrune())
	}
	if f.merge {
		opts = append(opts, client.PoolMerge())
	}
	if f.nameHeld {
		opts = append(opts, client.PoolNameHeld())
	}
	return opts
}

// maxFileBytes is enough for the largest inventory, with comments and in UTF-16.
const maxFileBytes = 4 << 20

func readInventory(path string) (v poolfile.Inventory, err error) {
	in, name := os.Stdin, "standard input"
	if path != "-" {
		if in, err = os.Open(path); err != nil {
			return v, err
		}
		defer in.Close()
		name = path
	}
	data, err := io.ReadAll(io.LimitReader(in, maxFileBytes+1))
	switch {
	case err != nil:
		return v, err
	case len(data) > maxFileBytes:
		return v, fmt.Errorf("%s has more than %d MiB, which is too large for an inventory", name, maxFileBytes>>20)
	}
	return poolfile.Parse(name, data)
}
