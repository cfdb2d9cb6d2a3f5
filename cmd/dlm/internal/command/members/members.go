package members

import (
	"context"
	"errors"
	"fmt"
	"io"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"dlm/client"
	"dlm/cmd/dlm/internal/cli"
	"dlm/cmd/dlm/internal/cli/cmdline"
	"dlm/cmd/dlm/internal/cli/complete"
	"dlm/cmd/dlm/internal/cli/exit"
	"dlm/cmd/dlm/internal/cli/stdio"
	"dlm/cmd/dlm/internal/view/memberview"
	"dlm/cmd/dlm/internal/view/output"
	"dlm/cmd/internal/human"
)

func New(g *cli.Globals) *cobra.Command {
	var out output.Format
	var wait time.Duration
	var voters uint
	cmd := &cobra.Command{
		Use:   "members",
		Short: "List and change the members of the cluster",
		Long: `Lists the members of the cluster as the leader sees them, and says which may be stopped.

ROLE is leader, voter or learner. A learner replicates the log but does not vote. The leader promotes
learners that have caught up, so that the number of voters is odd. A voter that stays down keeps its
vote until a learner takes it, or until you remove a member.

STATE is one of:
  works       healthy and ready
  catches up  more than about 2 s behind the log, or waiting for its promotion
  silent      unreachable
  leaves      being removed
  differs     its lock table has diverged, and no majority says which is right

During a stall, a voter that the leader waits for shows "blocks commits".

LAG is the number of log entries that a member has not acknowledged.

To add a member, start a server with --join. Before you stop a member, use --wait to make sure that
all others are ready.`,
		Example: `  dlm members
  dlm members -o json
  dlm members --wait 5m
  dlm members --wait 5m --voters 1`,
		Args:              rejectMembersArgs,
		ValidArgsFunction: cobra.NoFileCompletions,
		RunE: func(*cobra.Command, []string) error {
			return g.WithClient(func(ctx context.Context, c *client.Client) error {
				all, err := listWhenReady(ctx, g, c, wait, int(voters))
				if err != nil {
					return err
				}
				return out.Print(all, func(w io.Writer) {
					memberview.Table(w, all)
					memberview.PrintAdvice(w, all)
				})
			})
		},
	}
	out.Add(cmd)
	cmd.Flags().Var(cmdline.Duration(&wait), "wait",
		"wait up to this long for all members to be ready and for the expected number of voters; otherwise exit with 1")
	cmd.Flags().UintVar(&voters, "voters", 0,
		"with --wait: the expected `number` of voters; 0 derives it from the number of members")
	cmd.AddCommand(newMembersRemove(g), newMembersKeep(g), newMembersReplace(g), newMembersTransfer(g),
		newMembersBootstrap(g))
	return cmd
}

// rejectMembersArgs rejects unknown subcommands, with a hint for those that other tools have.
func rejectMembersArgs(cmd *cobra.Command, args []string) error {
	if len(args) == 0 {
		return nil
	}
	switch args[0] {
	case "add", "join":
		return errors.New("members: no command adds a server. Start it with an empty data directory and --join " +
			"HOST:PORT, the address of any member")
	case "promote":
		return errors.New("members: no command promotes a learner. The leader does so once the learner has caught " +
			"up; 'dlm members --wait 5m' waits for that")
	case "list", "ls":
		return errors.New("members: 'dlm members' without a subcommand lists them")
	}
	return fmt.Errorf("members: there is no command %q; 'dlm members --help' lists the subcommands", args[0])
}

// findMember looks a member up by name, address or ID.
func findMember(all []memberview.Member, text string) (memberview.Member, error) {
	var found []memberview.Member
	for _, v := range all {
		if text != "" && (v.Name == text || v.Address == text) {
			found = append(found, v)
		}
	}
	if id, ok := parseMember(text); ok && len(found) == 0 {
		for _, v := range all {
			if v.RawID == id {
				return v, nil
			}
		}
	}
	switch len(found) {
	case 0:
		return memberview.Member{}, exit.Errorf(exit.Absent,
			"no member has the name, address or id %q; 'dlm members' lists them", human.Printable(text))
	case 1:
		return found[0], nil
	}
	ids := make([]string, len(found))
	for i, v := range found {
		ids[i] = v.ID
	}
	return memberview.Member{}, exit.Usagef("%d members match %q: name one by its ID, %s",
		len(found), human.Printable(text), strings.Join(ids, " or "))
}

func parseMember(text string) (id uint64, ok bool) {
	id, err := strconv.ParseUint(text, 16, 64)
	return id, err == nil && id != 0
}

// memberChangeTimeout bounds a membership change, which may include a leadership transfer.
const memberChangeTimeout = 30 * time.Second

// changeMembers calls f with the current members, under the timeout for a membership change.
func changeMembers(g *cli.Globals, f func(ctx context.Context, c *client.Client, all []memberview.Member) error) error {
	return g.WithClient(func(ctx context.Context, c *client.Client) error {
		all, err := listOnce(ctx, g, c)
		if err != nil {
			return err
		}
		ctx, cancel := context.WithTimeout(ctx, max(memberChangeTimeout, g.Connect))
		defer cancel()
		return f(ctx, c, all)
	})
}

// listOnce lists the members within --connect-timeout.
func listOnce(ctx context.Context, g *cli.Globals, c *client.Client) ([]memberview.Member, error) {
	ctx, cancel := g.WithTimeout(ctx)
	defer cancel()
	return memberview.List(ctx, c)
}

func oneMember(cmd *cobra.Command, args []string) error {
	if len(args) != 1 {
		return fmt.Errorf("which member? Give its ID, name or address: dlm members %s", cmd.Use)
	}
	return nil
}

func completeMembers(g *cli.Globals) cobra.CompletionFunc {
	return func(_ *cobra.Command, args []string, prefix string) ([]string, cobra.ShellCompDirective) {
		return complete.Collect(g, func(ctx context.Context, c *client.Client, add func(string) bool) {
			all, err := memberview.List(ctx, c)
			if err != nil || len(args) > 0 {
				return
			}
			for _, v := range all {
				if strings.HasPrefix(v.ID, prefix) {
					add(fmt.Sprintf("%s\t%s %s", v.ID, human.Printable(v.Name), human.Printable(v.Address)))
				}
			}
		})
	}
}

// keepTrying repeats an idempotent change until it succeeds or wait has passed, and reports each new
// reason for waiting. It gives up at once if permission is denied or authentication fails.
func keepTrying(ctx context.Context, wait time.Duration, change func() error) error {
	for began, reported := time.Now(), ""; ; {
		err := change()
		if err == nil || time.Since(began) >= wait || exit.CodeOf(err) == exit.Refused {
			return err
		}
		if why := human.Plain(err.Error()); why != reported {
			reported = why
			fmt.Fprintln(stdio.Stderr, "waiting:", why)
		}
		select {
		case <-time.After(time.Second):
		case <-ctx.Done():
			return context.Cause(ctx)
		}
	}
}
