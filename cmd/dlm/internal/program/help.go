package program

import (
	"fmt"
	"strings"

	"github.com/spf13/cobra"

	"dlm/cmd/dlm/internal/cmdline"
	"dlm/cmd/dlm/internal/exit"
)

// helpWidth is the width of the narrowest common terminal.
const helpWidth = 80

// wrapHelpOnDemand postpones wrapHelp until help is shown, so that other runs do not pay for it.
func wrapHelpOnDemand(root *cobra.Command) {
	show := root.HelpFunc()
	root.SetHelpFunc(func(cmd *cobra.Command, args []string) {
		if !strings.HasPrefix(cmd.CommandPath(), "dlm completion") { // cobra's texts have their own layout
			wrapHelp(cmd)
		}
		show(cmd, args)
	})
}

// wrapHelp wraps the long help of cmd and its subcommands to helpWidth.
func wrapHelp(cmd *cobra.Command) {
	paragraphs := strings.Split(cmd.Long, "\n\n")
	for i, p := range paragraphs {
		if !strings.Contains("\n"+p, "\n ") { // an indented paragraph is a table
			paragraphs[i] = wrapWords(strings.Fields(p))
		}
	}
	cmd.Long = strings.Join(paragraphs, "\n\n")
	for _, c := range cmd.Commands() {
		wrapHelp(c)
	}
}

func wrapWords(words []string) string {
	var b strings.Builder
	column := 0
	for _, w := range words {
		switch n := len([]rune(w)); {
		case column == 0:
			column = n
		case column+1+n > helpWidth:
			b.WriteByte('\n')
			column = n
		default:
			b.WriteByte(' ')
			column += 1 + n
		}
		b.WriteString(w)
	}
	return b.String()
}

// newHelp replaces cobra's help command, which succeeds even for an unknown name.
func newHelp(root *cobra.Command) *cobra.Command {
	return &cobra.Command{
		Use:   "help [COMMAND]",
		Short: "Show help for a command",
		ValidArgsFunction: func(_ *cobra.Command, args []string, _ string) ([]string, cobra.ShellCompDirective) {
			var names []string
			at, _, err := root.Find(args)
			if err == nil {
				for _, c := range at.Commands() {
					if c.IsAvailableCommand() {
						names = append(names, c.Name()+"\t"+c.Short)
					}
				}
			}
			return names, cobra.ShellCompDirectiveNoFileComp
		},
		RunE: func(_ *cobra.Command, args []string) error {
			cmd, rest, err := root.Find(args)
			if err != nil || len(rest) > 0 {
				return &exit.Error{Code: exit.Usage, Err: unknownCommand(root, args[0])}
			}
			cmd.InitDefaultHelpFlag()
			return cmd.Help()
		},
	}
}

// newVersion offers --version as a subcommand.
func newVersion(root *cobra.Command) *cobra.Command {
	return &cobra.Command{
		Use: "version", Hidden: true, Args: cmdline.NoArguments,
		Run: func(cmd *cobra.Command, _ []string) { fmt.Fprintf(cmd.OutOrStdout(), "dlm version %s\n", root.Version) },
	}
}
