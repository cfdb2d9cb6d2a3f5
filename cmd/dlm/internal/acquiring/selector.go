package acquiring

import (
	"github.com/spf13/cobra"

	"dlm/cmd/dlm/internal/cli"
	"dlm/cmd/dlm/internal/cmdline"
	"dlm/cmd/dlm/internal/complete"
)

func (f *Flags) addSelect(g *cli.Globals, cmd *cobra.Command) {
	cmd.Flags().Var(cmdline.Selector(&f.Selector, "use --pool to take any slot"), "select",
		"take only named slots that meet all terms (=, !=, >=, <), as in 'os=android,version>=13'; implies --pool")
	_ = cmd.RegisterFlagCompletionFunc("select", complete.Selector(g))
}
