package members

import (
	"context"
	"fmt"
	"time"

	"github.com/spf13/cobra"

	"dlm/client"
	"dlm/cmd/dlm/internal/cli"
	"dlm/cmd/dlm/internal/cli/cmdline"
	"dlm/cmd/dlm/internal/command/members/kubeapi"
)

// NewChart returns the hidden commands that the pods of the Helm chart (deploy/helm) run. Helm stores
// those command lines with each revision, so they must keep working in later releases.
func NewChart(g *cli.Globals) *cobra.Command {
	var wait time.Duration
	var expect uint16
	inPod := func(step func(context.Context, *client.Client, *kubeapi.Client) error) error {
		api, err := kubeapi.InPod()
		if err != nil {
			return err
		}
		return g.WithClient(func(ctx context.Context, c *client.Client) error { return step(ctx, c, api) })
	}
	bootstrap := &cobra.Command{
		Use:   "bootstrap CONFIGMAP",
		Short: "Bootstrap a cluster and create CONFIGMAP, unless CONFIGMAP exists",
		Args:  cmdline.Arguments(1, 1),
		RunE: func(_ *cobra.Command, args []string) error {
			return inPod(func(ctx context.Context, c *client.Client, api *kubeapi.Client) error {
				create := func() error { return bootstrapCluster(ctx, g, c, int(expect)) }
				return keepTrying(ctx, wait, func() error { return bootstrapOnce(ctx, api, args[0], create) })
			})
		},
	}
	bootstrap.Flags().Uint16Var(&expect, "expect", 0, "refuse unless at least this `number` of servers answers")
	sync := &cobra.Command{
		Use:   "sync POD...",
		Short: "Remove the members whose pods a sync of Argo CD deletes, given the pods that stay",
		Args:  cobra.MinimumNArgs(1),
		RunE:  func(_ *cobra.Command, pods []string) error { return hook{g, pods, wait}.beforeSync() },
	}
	cmd := &cobra.Command{Use: "chart", Short: "Commands for the pods of the Helm chart", Hidden: true}
	cmd.PersistentFlags().Var(cmdline.Duration(&wait), "wait", "keep trying for this long")
	cmd.AddCommand(bootstrap, sync)
	return cmd
}

// bootstrapOnce calls create and then creates the ConfigMap named by record, unless that ConfigMap
// already exists. Servers with empty disks cannot tell a new installation from one that has lost all
// volumes, but the ConfigMap survives such a loss.
func bootstrapOnce(ctx context.Context, api *kubeapi.Client, record string, create func() error) error {
	recorded, err := api.HasConfigMap(ctx, record)
	if err != nil {
		return err
	}
	if recorded {
		fmt.Printf("nothing to do: the ConfigMap %s records that a cluster has been created\n", record)
		return nil
	}
	data := map[string]string{"purpose": "While this ConfigMap exists, the dlm chart creates no other cluster."}
	// The dry run ensures that a new cluster can be recorded.
	if err := api.ApplyConfigMap(ctx, record, data, true); err != nil {
		return err
	}
	if err := create(); err != nil {
		return err
	}
	return api.ApplyConfigMap(ctx, record, data, false)
}
