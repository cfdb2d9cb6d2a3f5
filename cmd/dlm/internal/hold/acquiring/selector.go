package acquiring

import (
	"github.com/spf13/cobra"

	"dlm/cmd/dlm/internal/cli"
	"dlm/cmd/dlm/internal/cli/cmdline"
	"dlm/cmd/dlm/internal/cli/complete"
)

func (f *Flags) addSelect(g *cli.Globals, cmd *cobra.Command) {
	cmd.Flags().Var(cmdline.Selector(&f.Selector, "use --pool to take any slot"), "select",
		"take named slots, as in 'os=android,version>=13'; "+
			"they must meet all terms (=, !=, >=, <); implies --pool")
	_ = cmd.RegisterFlagCompletionFunc("select", complete.Selector(g))
}
