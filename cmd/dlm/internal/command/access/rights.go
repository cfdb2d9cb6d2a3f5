package access

import (
	"context"
	"fmt"
	"io"
	"os"
	"strings"

	"github.com/spf13/cobra"

	dlmv1 "dlm/api/dlm/v1"
	"dlm/client"
	"dlm/cmd/dlm/internal/cli"
	"dlm/cmd/dlm/internal/cli/cmdline"
	"dlm/cmd/dlm/internal/cli/exit"
	"dlm/cmd/dlm/internal/cli/stdio"
	"dlm/cmd/dlm/internal/view/output"
	"dlm/cmd/internal/human"
	"dlm/internal/acl"
)

func NewRights(g *cli.Globals) *cobra.Command {
	cmd := &cobra.Command{
		Use:   "rights",
		Short: "Show the cluster's permissions",
		Long: `Prints the cluster's permissions (its access control list) in the format that 'dlm rights set'
reads.

Anything that no rule allows is denied. A new cluster under TLS starts with rules for the client that
has bootstrapped it, and 'dlm rights add' adds more. In a cluster without any rule, every client may do
everything but operate. Only the certificate admin (the server's --operator) may do that, or without TLS
a client without a token.

  @deploy = ci bob                     # a role and its members
  @deploy  acquire,append  deploy/*    # a trailing * matches a prefix
  alice    operate                     # administration
  *        read            public/*    # every authenticated client
  *        quota           locks=1000  # a limit for each client

The permissions are acquire, share (shared mode only), read, append (append to and delete files),
revoke, pools (define and change pools) and operate. acquire, share, append and pools imply read.
operate covers limits, permissions, members, pools and backups, and allows reading and revoking everything.

A client's name comes from its certificate or access token. Quotas are sessions=N, locks=N, waiters=N
and requests=N (per second); if several lines set the same quota for a client, the first applies.
Each access token appears as a 'token' line, which 'dlm rights token' adds. Its expiry, if any, is the
word @expires=DATE in that line's comment.

The subject of a JWT is named @oidc:ISSUER:SUBJECT. Such a name may end in :* or /* to match a prefix.
It has only the permissions that name it: neither * nor the absence of rules admits it.`,
		Example:           `  dlm rights`,
		Args:              cmdline.NoArguments,
		ValidArgsFunction: cobra.NoFileCompletions,
		RunE: func(cmd *cobra.Command, _ []string) error {
			return g.WithClient(func(ctx context.Context, c *client.Client) error {
				r, err := readRights(ctx, g, c)
				if err != nil {
					return err
				}
				if r == nil {
					return printLines(cmd.OutOrStdout(),
						"# no permissions are set: every client that can connect may use all locks and files")
				}
				text := r.GetText()
				if text != "" && !strings.HasSuffix(text, "\n") {
					text += "\n"
				}
				if stdio.IsTerminal(os.Stdout) {
					text = human.Inert(acl.LineFeeds(text))
				}
				_, err = fmt.Fprintf(cmd.OutOrStdout(), "%s%s%d\n", text, versionLine, r.GetVersion())
				return err
			})
		},
	}
	cmd.AddCommand(newRightsAdd(g), newRightsSet(g), newRightsTest(g), newRightsToken(g), newRightsWithdraw(g))
	return cmd
}

// readRights reads the permissions within --connect-timeout, which must not cover printing them.
func readRights(ctx context.Context, g *cli.Globals, c *client.Client) (*dlmv1.Rights, error) {
	ctx, cancel := g.WithTimeout(ctx)
	defer cancel()
	return c.Rights(ctx)
}

// versionLine starts a comment that `dlm rights` prints. It comes last, so that the rules keep their
// line numbers.
const versionLine = "# version "

// RightView is the result of `dlm rights test` as printed.
type RightView struct {
	Who     string `json:"who" doc:"client name"`
	Allowed bool   `json:"allowed" doc:"true if the operation is allowed"`
	Line    uint64 `json:"line" doc:"line that allows it; 0 if none does or no permissions are set"`
}

func newRightsTest(g *cli.Globals) *cobra.Command {
	var out output.Format
	cmd := &cobra.Command{
		Use:   "test WHO VERB [NAME]",
		Short: "Check a client's permission and show the matching rule",
		Long: `Checks whether the client WHO (- for yourself) has the permission VERB on the lock or file NAME,
and prints the line that allows it. VERB is acquire, share, read, append, revoke, pools or operate.

Exits with 0 if the operation is allowed and with 76 if it is denied.`,
		Example: `  dlm rights test alice acquire deploy/web
  dlm rights test - operate -o json`,
		Args: cmdline.Arguments(2, 3),
		ValidArgsFunction: func(_ *cobra.Command, args []string, _ string) ([]string, cobra.ShellCompDirective) {
			if len(args) == 1 {
				return acl.Verbs, cobra.ShellCompDirectiveNoFileComp
			}
			return nil, cobra.ShellCompDirectiveNoFileComp
		},
		RunE: func(_ *cobra.Command, args []string) error {
			who, name := args[0], ""
			if who == "-" {
				who = ""
			}
			if len(args) > 2 {
				name = args[2]
			} else if args[1] != "operate" {
				return exit.Usagef("rights test: missing lock or file name; usage: dlm rights test %s %s NAME",
					args[0], args[1])
			}
			return g.Call(func(ctx context.Context, c *client.Client) error {
				r, err := c.TestRight(ctx, who, args[1], name)
				if err != nil {
					return err
				}
				err = out.Print(RightView{r.Who, r.Allowed, r.Line}, func(w io.Writer) {
					switch {
					case !r.Allowed:
						fmt.Fprintln(w, "denied: no line allows it")
					case r.Line == 0:
						fmt.Fprintln(w, "allowed: the cluster has no rules")
					default:
						fmt.Fprintf(w, "allowed by line %d\n", r.Line)
					}
				})
				if err == nil && !r.Allowed {
					err = &exit.Error{Code: exit.Refused, Err: nil}
				}
				return err
			})
		},
	}
	out.Add(cmd)
	return cmd
}
