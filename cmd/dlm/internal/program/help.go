package program

import (
	"fmt"

	"github.com/spf13/cobra"

	"dlm/cmd/dlm/internal/cli/cmdline"
	"dlm/cmd/dlm/internal/cli/exit"
	"dlm/cmd/internal/help"
)

// flagGroups orders the flags of the commands that have many.
func flagGroups() []help.FlagGroup {
	return []help.FlagGroup{
		{Title: "Input", Flags: []string{"data", "follow"}},
		{Title: "Waiting and modes", Flags: []string{"try", "wait", "conflict-exit-code", "quiet", "and", "shared", "exclusive"}},
		{Title: "Semaphores and pools", Flags: []string{"permits", "pool", "slot", "even-disabled", "select", "weight", "separate"}},
		{Title: "Load", Flags: []string{"workers", "sessions", "connections", "rate", "deadline", "locks", "bytes"}},
		{Title: "Session and hold", Flags: []string{
			"detach", "session", "token", "ttl", "hold-limit", "at-least", "lock-delay", "label", "value",
		}},
		{Title: "The end of the job", Flags: []string{
			"linger", "kill-after", "leave-running", "spare-daemons", "disable-on-exit",
		}},
		{Title: "Measurement", Flags: []string{"duration", "warmup", "runs", "admin", "beside"}},
		{Title: "Output", Flags: []string{"export", "output"}},
	}
}

func pageOf(cmd *cobra.Command) help.Page {
	if cmd.Example == "" {
		cmd.Example = completionExample(subcommandName(cmd))
	}
	return help.Page{Command: cmd, FlagGroups: flagGroups(), ExitCodes: exit.Of(subcommandName(cmd))}
}

// fullPageOf returns the page for `dlm help` and the manual. The page of dlm itself lists all exit
// codes.
func fullPageOf(cmd *cobra.Command) help.Page {
	page := pageOf(cmd)
	if !cmd.HasParent() {
		page.ExitCodes = exit.All()
	}
	return page
}

// completionExample has the examples that cobra's own commands lack.
func completionExample(subcommand string) string {
	switch subcommand {
	case "completion", "completion bash":
		return "  source <(dlm completion bash)"
	case "completion zsh":
		return "  source <(dlm completion zsh)"
	case "completion fish":
		return "  dlm completion fish | source"
	case "completion powershell":
		return "  dlm completion powershell | Out-String | Invoke-Expression"
	}
	return ""
}

func printShortHelp(cmd *cobra.Command, _ []string) {
	fmt.Fprint(cmd.OutOrStdout(), pageOf(cmd).Short())
}

// Manual returns the tree of commands for the manual pages. Each description ends with the exit codes.
func Manual(version string) *cobra.Command {
	var describe func(cmd *cobra.Command)
	describe = func(cmd *cobra.Command) {
		cmd.Long = fullPageOf(cmd).Prose()
		for _, c := range cmd.Commands() {
			describe(c)
		}
	}
	root := Commands(version)
	describe(root)
	return root
}

// newHelp replaces cobra's help command, which succeeds even for an unknown name.
func newHelp(root *cobra.Command) *cobra.Command {
	return &cobra.Command{
		Use:   "help [COMMAND]",
		Short: "Show the full help for a command",
		Long:  "Shows the full help for a command, of which --help shows a summary.",
		Example: `  dlm help lock
  dlm help pools apply`,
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
			if err != nil {
				return exit.Usagef("%s", err)
			}
			if len(rest) > 0 {
				return exit.Usagef("unknown command %q for %q", rest[0], cmd.CommandPath())
			}
			fmt.Fprint(cmd.OutOrStdout(), fullPageOf(cmd).Full())
			return nil
		},
	}
}

// newVersion offers --version as a subcommand.
func newVersion(root *cobra.Command) *cobra.Command {
	return &cobra.Command{
		Use: "version", Short: "Print the version of dlm", Hidden: true, Args: cmdline.NoArguments,
		Run: func(cmd *cobra.Command, _ []string) { fmt.Fprintf(cmd.OutOrStdout(), "dlm version %s\n", root.Version) },
	}
}
