package script

import (
	"fmt"
	"os"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"dlm/cmd/dlm/internal/cli"
	"dlm/cmd/dlm/internal/cli/cmdline"
	"dlm/cmd/dlm/internal/cli/exit"
	"dlm/cmd/dlm/internal/config"
	"dlm/cmd/internal/redact"
)

// EnvVerb is the subcommand whose output is for a shell even without --export.
const EnvVerb = "env"

// NewEnv returns `dlm env`.
func NewEnv(g *cli.Globals) *cobra.Command {
	var shell exportFlag
	cmd := &cobra.Command{
		Use:   EnvVerb + " [CLUSTER]",
		Short: "Print a cluster's settings as shell variables",
		Long: `Prints shell commands that set DLM_SERVER, DLM_CA, DLM_CERT, DLM_KEY, DLM_TOKEN_FILE and DLM_AUDIENCE to the
settings of a cluster in the configuration files, for programs that use a client library.

They unset the credentials that the cluster lacks, and any earlier choice of a cluster. dlm contacts no
server.

Flags replace a cluster's settings, but the present values of these variables do not. If dlm fails,
it prints a command that fails too.

Without CLUSTER, dlm prints the cluster of --cluster or DLM_CLUSTER. Otherwise it prints the settings in
force if DLM_SERVER is set, or else the default cluster. If the files define clusters but no default,
DLM_SERVER is not enough: name one.`,
		Example: `  eval "$(dlm env prod)"`,
		Args:    cmdline.Arguments(0, 1),
		ValidArgsFunction: func(_ *cobra.Command, args []string, _ string) ([]string, cobra.ShellCompDirective) {
			if len(args) > 0 {
				return nil, cobra.ShellCompDirectiveNoFileComp
			}
			return g.ClusterNames(), cobra.ShellCompDirectiveNoFileComp
		},
		RunE: func(cmd *cobra.Command, args []string) error {
			if len(args) > 0 {
				if cmd.Flags().Changed("cluster") {
					return exit.Usagef("env: name the cluster either as an argument or with --cluster")
				}
				if err := cmd.Flags().Set("cluster", args[0]); err != nil {
					return err
				}
			}
			variables, err := g.ClusterVariables()
			if err != nil {
				return exit.Usagef("%w", err)
			}
			if i := slices.IndexFunc(variables, revealsToken); i >= 0 {
				return exit.Usagef("env: the value for %s is an access token, which dlm does not print", variables[i].Name)
			}
			code := changeCode(shell.dialect(), variables)
			_, err = fmt.Println(strings.Join(code, "; "))
			return err
		},
	}
	shell.add(cmd, "the kind of shell to print commands for (default: sh)")
	return cmd
}

// revealsToken reports whether an access token was given in place of a file's name or an address.
func revealsToken(v config.Variable) bool {
	if redact.WholeTokens(v.Value) == v.Value {
		return false
	}
	_, err := os.Stat(v.Value)
	return err != nil
}
