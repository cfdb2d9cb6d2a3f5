package main

import (
	"fmt"
	"strings"

	"github.com/spf13/cobra"

	"dlm/cmd/internal/help"
)

func flagGroups() []help.FlagGroup {
	return []help.FlagGroup{
		{Title: "Serving", Flags: []string{"listen", "advertise", "web-name", "lock-timeout"}},
		{Title: "Storage", Flags: []string{
			"data", "disk-reserve", "snapshot-bytes", "compatible-with", "site", "allow-nested-data", "idle",
		}},
		{Title: "Cluster", Flags: []string{
			"join", "name", "peer-secret", "rejoin", "linger", "linger-for", "allow-shared-address", "allow-forgetting-locks",
		}},
		{Title: "TLS", Flags: []string{"tls-cert", "tls-key", "tls-client-ca", "operator", "operator-cert", "insecure"}},
		{Title: "OpenID Connect", Flags: []string{
			"oidc-issuer", "oidc-audience", "oidc-issuer-audience", "oidc-ca", "oidc-token-file",
		}},
		{Title: "Monitoring", Flags: []string{"admin", "local-metrics", "metrics-prefix", "log-format", "log-level"}},
	}
}

func exitCodes(cmd *cobra.Command) []help.ExitCode {
	switch {
	case !cmd.HasParent():
		return []help.ExitCode{
			{Code: "0", Meaning: "the server has shut down gracefully"},
			{Code: "1", Meaning: "the server could not start, or had a fatal error"},
			{Code: "2", Meaning: "an invalid flag or variable, which leaves --data untouched, or a panic"},
		}
	case cmd.Name() == "health":
		return []help.ExitCode{
			{Code: "0", Meaning: "the server knows the leader, has caught up and awaits no promotion"},
			{Code: "1", Meaning: "the server is not ready, or does not answer"},
			{Code: "2", Meaning: "an invalid flag or variable"},
		}
	}
	return nil
}

func pageOf(cmd *cobra.Command) help.Page {
	return help.Page{Command: cmd, FlagGroups: flagGroups(), ExitCodes: exitCodes(cmd)}
}

func printShortHelp(cmd *cobra.Command, _ []string) {
	fmt.Fprint(cmd.OutOrStdout(), pageOf(cmd).Short())
}

// examples puts the program's name before each list of arguments.
func examples(arguments ...string) string {
	before := "  " + program + " "
	return before + strings.Join(arguments, "\n"+before)
}

func newHelp(root *cobra.Command) *cobra.Command {
	return &cobra.Command{
		Use:     "help [COMMAND]",
		Short:   "Show the full help, of which --help shows a summary",
		Example: examples("help"),
		RunE: func(_ *cobra.Command, args []string) error {
			cmd, rest, err := root.Find(args)
			if err != nil || len(rest) > 0 {
				return fmt.Errorf("%w: unknown command %q", errUsage, strings.Join(args, " "))
			}
			fmt.Fprint(cmd.OutOrStdout(), pageOf(cmd).Full())
			return nil
		},
	}
}
