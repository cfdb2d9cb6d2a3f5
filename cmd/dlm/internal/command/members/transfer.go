package members

import (
	"context"
	"fmt"

	"github.com/spf13/cobra"

	"dlm/client"
	"dlm/cmd/dlm/internal/cli"
	"dlm/cmd/dlm/internal/cli/cmdline"
	"dlm/cmd/dlm/internal/view/memberview"
)

func newMembersTransfer(g *cli.Globals) *cobra.Command {
	return &cobra.Command{
		Use:   "transfer [MEMBER]",
		Short: "Transfer leadership to another voter",
		Long: `Transfers leadership to MEMBER, or to the voter whose log is most up to date. Clients see a pause of
a few milliseconds, and keep their sessions, locks and places in queues.

In a cluster of two, the learner becomes the voter. A leader whose disk is clearly worse than the
others' hands over again.`,
		Example: `  dlm members transfer
  dlm members transfer b.example:50051`,
		Args:              cmdline.Arguments(0, 1),
		ValidArgsFunction: completeMembers(g),
		RunE: func(_ *cobra.Command, args []string) error {
			return changeMembers(g, func(ctx context.Context, c *client.Client, all []memberview.Member) error {
				var to memberview.Member
				if len(args) > 0 {
					var err error
					if to, err = findMember(all, args[0]); err != nil {
						return err
					}
				}
				for range transferTries {
					from := memberview.LeaderOf(all)
					if from.RawID != 0 && from.RawID == to.RawID {
						break
					}
					if err := c.TransferLead(ctx, from.RawID, to.RawID, cli.Operator()); err != nil {
						return err
					}
					var err error
					if all, err = memberview.List(ctx, c); err != nil {
						return err
					}
					if to.RawID == 0 {
						break
					}
				}
				leader := memberview.LeaderOf(all)
				if to.RawID != 0 && leader.RawID != to.RawID {
					return fmt.Errorf("the leader is %s, not %s: another transfer or an election has interfered",
						leader.DisplayName(), to.DisplayName())
				}
				fmt.Printf("%s leads\n", leader.DisplayName())
				return nil
			})
		},
	}
}

// transferTries bounds the attempts to transfer leadership to a given member. If that member fails
// during a transfer, a third one may win the election.
const transferTries = 3
