package acquiring

import (
	"strings"

	"github.com/spf13/cobra"

	"dlm/client"
	"dlm/cmd/dlm/internal/cli"
	"dlm/cmd/dlm/internal/cli/cmdline"
	"dlm/cmd/dlm/internal/cli/complete"
	"dlm/cmd/dlm/internal/cli/exit"
	"dlm/internal/inventory"
)

// addSelect registers the flags that choose among named slots.
func (f *Flags) addSelect(g *cli.Globals, cmd *cobra.Command) {
	cmd.Flags().Var(cmdline.Selector(&f.Selector, "use --pool to take any slot"), "select",
		"take named slots, as in 'os=android,version>=13'; "+
			"they must meet all terms (=, !=, >=, <); implies --pool")
	_ = cmd.RegisterFlagCompletionFunc("select", complete.Selector(g))
	cmd.Flags().Var(cmdline.Slot(&f.slot), "slot", "take the slot with this name; implies --pool")
	_ = cmd.RegisterFlagCompletionFunc("slot", complete.SlotName(g))
	cmd.Flags().BoolVar(&f.evenDisabled, "even-disabled", false,
		"take the --slot also while it is disabled; it stays disabled, and this needs the pools permission")
}

// selectSlot turns --slot into a term of the selector.
func (f *Flags) selectSlot() error {
	switch {
	case f.slot == "" && f.evenDisabled:
		return exit.Usagef("--even-disabled requires --slot: only a slot that you name may be a disabled one")
	case f.slot == "":
		return nil
	case strings.Trim(f.slot, "0123456789") == "":
		return exit.Usagef("--slot takes a slot's name, and %s is a number; 'dlm pools NAME' lists the names", f.slot)
	case f.Weight > 1:
		return exit.Usagef("--slot takes one slot, so it cannot be combined with --weight %d", f.Weight)
	case f.Permits > 0:
		return exit.Usagef("--slot cannot be combined with --permits: the cluster stores a pool's slots")
	}
	if err := inventory.CheckName(f.slot); err != nil {
		return exit.Usagef("invalid --slot: %w", err)
	}
	if f.Selector != "" {
		f.Selector += ","
	}
	f.Selector += "name=" + f.slot
	return nil
}

func (f *Flags) selectOptions() []client.LockOption {
	opts := []client.LockOption{client.Select(f.Selector), client.Weight(max(f.Weight, 1))}
	if f.evenDisabled {
		opts = append(opts, client.EvenDisabled())
	}
	return opts
}
