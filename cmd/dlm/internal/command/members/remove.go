package members

import (
	"context"
	"fmt"

	"github.com/spf13/cobra"

	"dlm/client"
	"dlm/cmd/dlm/internal/cli"
	"dlm/cmd/dlm/internal/cli/exit"
	"dlm/cmd/dlm/internal/view/memberview"
	"dlm/cmd/internal/human"
	"dlm/internal/memberid"
)

func newMembersRemove(g *cli.Globals) *cobra.Command {
	return &cobra.Command{
		Use:   "remove MEMBER",
		Short: "Remove a member from the cluster",
		Long: `Removes a member, given by its ID, name or address, and returns when it has left. The removed
server exits, or stays idle if it has --rejoin.

Its data directory is fenced. The server can join again as a new member, if it is started with an empty
directory or with --rejoin.

A removal that would lose quorum is refused and changes nothing. A member that is still reachable
must be given by its ID, because it may have taken over the name or address of the member that you
mean. Repeating a removal by ID is harmless.`,
		Example:           `  dlm members remove 5f0c8a1be2d94c77`,
		Args:              oneMember,
		ValidArgsFunction: completeMembers(g),
		RunE: func(_ *cobra.Command, args []string) error {
			return changeMembers(g, func(ctx context.Context, c *client.Client, all []memberview.Member) error {
				id, byID := parseMember(args[0])
				m, err := findMember(all, args[0])
				switch {
				case err != nil && (!byID || exit.CodeOf(err) != exit.Absent):
					return err
				case err != nil: // an earlier run may have removed it
					m = memberview.Member{RawID: id, ID: memberid.Format(id)}
				case (m.State() != "silent" || m.Silent < memberview.SilentAfter) && (!byID || m.RawID != id):
					return fmt.Errorf(
						"%s is member %s, which is still reachable: to remove it anyway, run 'dlm members remove %s'",
						human.Printable(args[0]), m.ID, m.ID)
				}
				if err := c.RemoveMember(ctx, m.RawID, cli.Operator()); err != nil {
					return err
				}
				return reportRemoval(ctx, c, m)
			})
		},
	}
}

// reportRemoval confirms a removal, and prints advice for the remaining cluster.
func reportRemoval(ctx context.Context, c *client.Client, m memberview.Member) error {
	fmt.Printf("%s is no longer a member\n", m.DisplayName())
	all, err := memberview.List(ctx, c)
	if err != nil {
		return nil // the removal has succeeded, and the advice is optional
	}
	if advice := memberview.Advise(all); advice != "" {
		fmt.Println(advice)
	}
	return nil
}
