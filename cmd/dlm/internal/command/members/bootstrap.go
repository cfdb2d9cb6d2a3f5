package members

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/spf13/cobra"

	"dlm/client"
	"dlm/cmd/dlm/internal/cli"
	"dlm/cmd/dlm/internal/cli/cmdline"
	"dlm/cmd/dlm/internal/cli/serverprobe"
)

func newMembersBootstrap(g *cli.Globals) *cobra.Command {
	var expect uint16
	var wait time.Duration
	cmd := &cobra.Command{
		Use:     "bootstrap",
		Aliases: []string{"found"},
		Short:   "Create a new cluster from servers with empty data directories",
		Long: `Creates a cluster from one or more servers with empty data directories.

A server beyond loopback, or with --join, TLS, --advertise or a peer secret, never does that by itself,
because it may have lost its disk. So run this command once, and not at every start.

Under TLS, the first rules name only your certificate, which may operate, lock and append. Admit other
clients with 'dlm rights add'.

If any server in --server or in their --join has a cluster, the command changes nothing and succeeds.
Otherwise all of them must answer, including every address that a DNS name resolves to. A server that its
own --join omits cannot create the cluster. If --join is a DNS name that may not list all servers yet, use
--expect. If the servers may still be starting, use --wait.`,
		Example: `  dlm members bootstrap
  dlm members bootstrap --expect 3 --wait 5m`,
		Args:              cmdline.NoArguments,
		ValidArgsFunction: cobra.NoFileCompletions,
		RunE: func(*cobra.Command, []string) error {
			return g.WithClient(func(ctx context.Context, c *client.Client) error {
				return keepTrying(ctx, wait, func() error { return bootstrapCluster(ctx, g, c, int(expect)) })
			})
		},
	}
	cmd.Flags().Uint16Var(&expect, "expect", 0, "refuse unless at least this `number` of servers answers")
	cmd.Flags().Var(cmdline.Duration(&wait), "wait", "keep trying for this long while servers are missing")
	return cmd
}

func bootstrapCluster(ctx context.Context, g *cli.Globals, c *client.Client, expect int) error {
	if err := serverprobe.AwaitServer(ctx, g); err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, max(memberChangeTimeout, g.Connect))
	defer cancel()
	id, err := c.Bootstrap(ctx, cli.Operator(), expect)
	switch {
	case errors.Is(err, client.ErrExists):
		fmt.Println("nothing to do: the cluster already exists")
		return nil
	case err == nil:
		fmt.Printf("bootstrapped cluster %x\n", id)
		sayOperator(ctx, c)
	}
	return err
}

// sayOperator tells the caller that only its certificate has access, if the new cluster has permissions.
func sayOperator(ctx context.Context, c *client.Client) {
	ctx, cancel := cli.WithDetailTimeout(ctx)
	defer cancel()
	if rights, err := c.Rights(ctx); err == nil && rights.GetVersion() > 0 {
		fmt.Println("only your certificate has access; admit other clients with 'dlm rights add'")
	}
}
