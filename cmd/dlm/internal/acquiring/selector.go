package acquiring

import (
	"errors"

	"github.com/spf13/cobra"

	"dlm/cmd/dlm/internal/cli"
	"dlm/cmd/dlm/internal/complete"
	"dlm/internal/inventory"
)

func (f *Flags) addSelect(g *cli.Globals, cmd *cobra.Command) {
	cmd.Flags().Var((*selectorValue)(&f.Selector), "select",
		"take only named slots that meet all terms, as in os=android,name!=pixel-a; implies --pool")
	_ = cmd.RegisterFlagCompletionFunc("select", complete.Selector(g))
}

// selectorValue is --select. A repeated flag adds its terms.
type selectorValue string

func (s *selectorValue) Type() string   { return "selector" }
func (s *selectorValue) String() string { return string(*s) }

func (s *selectorValue) Set(text string) error {
	if text == "" { // probably an unset variable
		return errors.New("the selector is empty; use --pool to take any slot")
	}
	if *s != "" {
		*s += ","
	}
	*s += selectorValue(text)
	return inventory.Selector(*s).Check()
}
