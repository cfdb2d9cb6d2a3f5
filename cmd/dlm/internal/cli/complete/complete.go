package complete

import (
	"context"
	"fmt"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"dlm/client"
	"dlm/cmd/dlm/internal/cli"
	"dlm/cmd/dlm/internal/cli/giveup"
)

// Completion asks the server for names. It must never make a shell hang or print anything.
const (
	completeTimeout = time.Second
	maxCompletions  = 200
)

// Collect dials the cluster and calls f, which passes completions to add. add returns false once there
// are maxCompletions, and ctx ends after completeTimeout. Collect leaves out the names that a shell
// could run as code.
func Collect(
	g *cli.Globals, f func(ctx context.Context, c *client.Client, add func(name string) bool),
) ([]string, cobra.ShellCompDirective) {
	var names offers
	g.Resolve() // cobra parses the flags of the line to complete only after its hooks
	opts, err := g.Credentials.Options()
	if err != nil {
		return nil, cobra.ShellCompDirectiveNoFileComp
	}
	if c, err := client.Dial(g.Server, opts...); err == nil {
		defer func() { _ = c.Close() }()
		ctx, cancel := context.WithTimeout(context.Background(), giveup.OnServer(completeTimeout))
		defer cancel()
		f(ctx, c, func(name string) bool {
			names.add(name)
			return len(names.lines) < maxCompletions
		})
	}
	return names.lines, cobra.ShellCompDirectiveNoFileComp
}

func Locks(g *cli.Globals) cobra.CompletionFunc {
	return func(_ *cobra.Command, args []string, prefix string) ([]string, cobra.ShellCompDirective) {
		if len(args) > 0 {
			return nil, cobra.ShellCompDirectiveNoFileComp
		}
		return Collect(g, func(ctx context.Context, c *client.Client, add func(string) bool) {
			for l, err := range c.Locks(ctx, prefix) {
				if err != nil || !add(l.GetLock()) {
					return
				}
			}
		})
	}
}

// Lock completes a lock name as the first argument. For the later arguments of `dlm lock`, it
// defers to the shell's own completion.
func Lock(g *cli.Globals) cobra.CompletionFunc {
	return func(cmd *cobra.Command, args []string, prefix string) ([]string, cobra.ShellCompDirective) {
		if cmd.Name() == "lock" && len(args) > 0 {
			return nil, cobra.ShellCompDirectiveDefault
		}
		if cmd.Flags().Changed("pool") || cmd.Flags().Changed("select") {
			return Pools(g)(cmd, args, prefix)
		}
		return Locks(g)(cmd, args, prefix)
	}
}

func Files(g *cli.Globals) cobra.CompletionFunc {
	return func(_ *cobra.Command, args []string, prefix string) ([]string, cobra.ShellCompDirective) {
		if len(args) > 0 {
			return nil, cobra.ShellCompDirectiveNoFileComp
		}
		return Collect(g, func(ctx context.Context, c *client.Client, add func(string) bool) {
			for f, err := range c.Files(ctx, prefix) {
				if err != nil || !add(f.GetFile()) {
					return
				}
			}
		})
	}
}

// LockAndFile completes a lock's name, then a file's.
func LockAndFile(g *cli.Globals) cobra.CompletionFunc {
	return func(cmd *cobra.Command, args []string, prefix string) ([]string, cobra.ShellCompDirective) {
		if len(args) == 0 {
			return Locks(g)(cmd, args, prefix)
		}
		return Files(g)(cmd, args[1:], prefix)
	}
}

// Flags registers completions for the flags of cmd and its subcommands. Without one, the shell
// would offer file names for a flag that takes no path.
func Flags(g *cli.Globals, cmd *cobra.Command) {
	register := func(f *pflag.Flag) {
		what, _ := pflag.UnquoteUsage(f)
		switch _, done := cmd.GetFlagCompletionFunc(f.Name); {
		case done, f.NoOptDefVal != "", what == "directory", what == "file":
		case f.Name == "session":
			_ = cmd.RegisterFlagCompletionFunc(f.Name, completeSessions(g))
		case f.Name == "cluster":
			_ = cmd.RegisterFlagCompletionFunc(f.Name, completeClusters(g))
		default:
			_ = cmd.RegisterFlagCompletionFunc(f.Name, cobra.NoFileCompletions)
		}
	}
	cmd.Flags().VisitAll(register)
	cmd.PersistentFlags().VisitAll(register)
	for _, c := range cmd.Commands() {
		Flags(g, c)
	}
}

func completeSessions(g *cli.Globals) cobra.CompletionFunc {
	return func(_ *cobra.Command, _ []string, prefix string) ([]string, cobra.ShellCompDirective) {
		return Collect(g, func(ctx context.Context, c *client.Client, add func(string) bool) {
			for s, err := range c.Sessions(ctx) {
				if err != nil {
					return
				}
				id := strconv.FormatUint(s.GetSession(), 10)
				if strings.HasPrefix(id, prefix) && !add(fmt.Sprintf("%s\t%s", id, s.GetLabel())) {
					return
				}
			}
		})
	}
}

func completeClusters(g *cli.Globals) cobra.CompletionFunc {
	return func(*cobra.Command, []string, string) ([]string, cobra.ShellCompDirective) {
		return g.ClusterNames(), cobra.ShellCompDirectiveNoFileComp
	}
}

// Among completes the first argument from words that need no server.
func Among(words func() []string) cobra.CompletionFunc {
	return func(_ *cobra.Command, args []string, prefix string) ([]string, cobra.ShellCompDirective) {
		var found offers
		for _, word := range words() {
			if len(args) == 0 && strings.HasPrefix(word, prefix) {
				found.add(word)
			}
		}
		return found.lines, cobra.ShellCompDirectiveNoFileComp
	}
}
