package members

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/spf13/cobra"

	"dlm/client"
	"dlm/cmd/dlm/internal/cli"
	"dlm/cmd/dlm/internal/cli/cmdline"
	"dlm/cmd/dlm/internal/view/memberview"
	"dlm/cmd/dlm/internal/view/output"
	"dlm/cmd/internal/human"
)

func newMembersKeep(g *cli.Globals) *cobra.Command {
	var wait time.Duration
	cmd := &cobra.Command{
		Use:   "keep MEMBER...",
		Short: "Shrink the cluster to the given members",
		Long: `Removes every member except those given by ID, name or address.

It first transfers leadership to a member that stays, and then removes the others one at a time. When it
returns, you can stop their servers all at once.

If there is no other member, the command changes nothing and succeeds. Otherwise every MEMBER must
be a ready member, so a misspelled name removes nobody. Repeat an interrupted command to finish it.
Check 'dlm members' first: the command also removes any member that has joined meanwhile.`,
		Example: `  dlm members keep dlm-0 dlm-1 dlm-2
  dlm members keep a.example:50051 --wait 5m`,
		Args: func(_ *cobra.Command, args []string) error {
			if len(args) == 0 {
				return errors.New("which members stay? Give their IDs, names or addresses")
			}
			return nil
		},
		ValidArgsFunction: func(cmd *cobra.Command, _ []string, prefix string) ([]string, cobra.ShellCompDirective) {
			return completeMembers(g)(cmd, nil, prefix)
		},
		RunE: func(_ *cobra.Command, names []string) error {
			if inRollbackHook() {
				return hook{g, names, wait}.beforeRollback()
			}
			return g.WithClient(func(ctx context.Context, c *client.Client) error {
				return keepTrying(ctx, wait, func() error { return keepOnly(ctx, g, c, names) })
			})
		},
	}
	cmd.Flags().Var(cmdline.Duration(&wait), "wait",
		"keep trying for this long while the cluster is not ready for the change")
	return cmd
}

// keepOnly removes every member that is not in names. It makes one change at a time, and lists the
// members again after each.
func keepOnly(ctx context.Context, g *cli.Globals, c *client.Client, names []string) error {
	for {
		all, err := listOnce(ctx, g, c)
		if err != nil {
			return err
		}
		step, err := nextToKeep(all, names)
		if err != nil {
			return err
		}
		if step == (keepStep{}) {
			fmt.Printf("the cluster has %s\n", output.Count(len(all), "member"))
			return nil
		}
		if err := step.apply(ctx, c, memberview.LeaderOf(all), max(memberChangeTimeout, g.Connect)); err != nil {
			return err
		}
	}
}

// keepStep is one change on the way to a smaller cluster. At most one field is set.
type keepStep struct{ lead, remove memberview.Member }

func (s keepStep) apply(ctx context.Context, c *client.Client, leader memberview.Member, limit time.Duration) error {
	ctx, cancel := context.WithTimeout(ctx, limit)
	defer cancel()
	if s.lead.RawID != 0 {
		return c.TransferLead(ctx, leader.RawID, s.lead.RawID, cli.Operator())
	}
	if err := c.RemoveMember(ctx, s.remove.RawID, cli.Operator()); err != nil {
		return err
	}
	fmt.Printf("%s is no longer a member\n", s.remove.DisplayName())
	return nil
}

// nextToKeep returns the next step, or none if only the named members are left. It only chooses the
// order: the leader refuses any step that would lose quorum.
func nextToKeep(all []memberview.Member, names []string) (keepStep, error) {
	var stay []memberview.Member
	var unfit error
	for _, name := range names {
		m, err := findMember(all, name)
		if err == nil {
			stay = append(stay, m)
		}
		if err == nil && m.State() != "works" {
			err = fmt.Errorf("%s is to stay, but is not ready (%s); 'dlm members' says what to do",
				human.Printable(name), m.StateText())
		}
		if unfit == nil {
			unfit = err
		}
	}
	leave := slices.DeleteFunc(slices.Clone(all), func(m memberview.Member) bool { return slices.Contains(stay, m) })
	if len(leave) == 0 {
		return keepStep{}, nil
	}
	if unfit != nil {
		return keepStep{}, unfit
	}
	// The last voter must be one that stays: a server with --rejoin never discards the data directory of
	// a sole voter, so that server could not rejoin by itself later. If only learners stay, each removal
	// promotes one of them sooner or later.
	voter := slices.IndexFunc(stay, func(m memberview.Member) bool { return m.Role != "learner" })
	if voter >= 0 && memberview.LeaderOf(stay).RawID == 0 {
		return keepStep{lead: stay[voter]}, nil
	}
	// Remove the least useful member first, to keep as much fault tolerance as possible.
	worth := func(m memberview.Member) int {
		switch {
		case !m.Ready:
			return 0
		case m.Role == "learner":
			return 1
		case m.Role == "voter":
			return 2
		}
		return 3
	}
	return keepStep{remove: slices.MinFunc(leave, func(a, b memberview.Member) int { return worth(a) - worth(b) })}, nil
}
