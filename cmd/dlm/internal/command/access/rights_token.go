package access

import (
	"context"
	"crypto/sha256"
	"fmt"
	"os"
	"time"

	"github.com/spf13/cobra"

	"dlm/client"
	"dlm/cmd/dlm/internal/cli"
	"dlm/cmd/dlm/internal/cli/cmdline"
	"dlm/cmd/dlm/internal/cli/exit"
	"dlm/cmd/internal/human"
	"dlm/grpcserver/offline"
	"dlm/internal/acl"
)

func newRightsToken(g *cli.Globals) *cobra.Command {
	var file string
	var lifetime time.Duration
	cmd := &cobra.Command{
		Use:   "token NAME",
		Short: "Create an access token for a client without a certificate",
		Long: `Creates an access token and prints it. The token cannot be shown again, because the cluster stores
only its hash, as a line of the permissions.

A client that presents it is authenticated as NAME, as if it had a certificate with that name. Give
NAME its permissions with 'dlm rights add', and revoke the token with 'dlm rights withdraw'.

With --expires, the token cannot start new work after that time. Its client keeps its locks and its
places in queues. 'dlm rights' shows the date.

Pass the token with --token-file or DLM_TOKEN_FILE, or over HTTP as 'Authorization: Bearer TOKEN'. dlm
sends it only over TLS (--ca) or to the local machine.`,
		Example: `  dlm rights token ci --expires 90d
  dlm rights token bob --file bob.token && dlm --token-file bob.token locks`,
		Args: cmdline.OneName("rights token", "client"),
		RunE: func(cmd *cobra.Command, args []string) error {
			out := cmd.OutOrStdout()
			if file != "" { // create the file first: a token is valid even if it cannot be saved
				f, err := os.OpenFile(file, os.O_CREATE|os.O_EXCL|os.O_WRONLY, 0o600)
				if err != nil {
					return exit.Usagef("--file: %w", err)
				}
				defer f.Close()
				out = f
			}
			var token, until string
			var lacksRule bool
			err := g.Call(func(ctx context.Context, c *client.Client) (err error) {
				rights, err := c.Rights(ctx)
				if err != nil {
					return err
				}
				lacksRule = acl.Restricts(rights.GetText()) && len(offline.WithoutRules(rights.GetText(), args)) > 0
				if lifetime == 0 {
					token, err = c.NewToken(ctx, args[0])
					return err
				}
				expires := time.Now().Add(lifetime)
				until = ", which expires at " + expires.UTC().Format(time.RFC3339)
				token, err = c.NewExpiringToken(ctx, args[0], expires)
				return err
			})
			if err == nil {
				_, err = fmt.Fprintln(out, token)
			}
			if err != nil && file != "" {
				_ = os.Remove(file)
			}
			if err == nil {
				hash := sha256.Sum256([]byte(token)) // revoking by name would also hit the client's other tokens
				g.Notef("created an access token for the client %s%s; 'dlm rights withdraw %x' revokes it",
					human.Printable(args[0]), until, hash[:6])
			}
			if err == nil && lacksRule {
				fmt.Fprintf(cmd.ErrOrStderr(), "dlm: the token can do nothing until %s has a rule: %s\n",
					human.Printable(args[0]), acl.AddCommand(args[0], "acquire,append", acl.AnyName))
			}
			return err
		},
	}
	cmd.Flags().StringVar(&file, "file", "", "write the token to this new `file` (mode 0600) instead of printing it")
	cmd.Flags().Var(cmdline.PositiveDuration(&lifetime), "expires",
		"let the token expire after this `duration`, such as 90d (default: never)")
	return cmd
}

func newRightsWithdraw(g *cli.Globals) *cobra.Command {
	var why string
	cmd := &cobra.Command{
		Use:   "withdraw NAME|HASH",
		Short: "Revoke access tokens",
		Long: `Revokes all access tokens of the client NAME, or the token whose hash starts with HASH (at least 8
digits; see 'dlm rights'). The change takes effect immediately.

A client that uses a revoked token keeps its locks and can release them, but cannot acquire more.
Certificates and other tokens are unaffected.

The token's line stays in the permissions, so that the client can be told the reason. If you delete the
line, the client can no longer connect, and its locks expire with its lease once its connection
ends. To free them sooner, use 'dlm revoke'.`,
		Example: `  dlm rights withdraw ci --why "laptop lost"`,
		Args:    cmdline.OneName("rights withdraw", "client"),
		RunE: func(_ *cobra.Command, args []string) error {
			err := g.Call(func(ctx context.Context, c *client.Client) error {
				return c.WithdrawToken(ctx, args[0], why)
			})
			if err == nil {
				g.Notef("revoked the access tokens that match %s. Their clients keep their locks, "+
					"but cannot acquire more", human.Printable(args[0]))
			}
			return err
		},
	}
	cmd.Flags().StringVar(&why, "why", "", "reason `text` to report to clients that use the token")
	return cmd
}
