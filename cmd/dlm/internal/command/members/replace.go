package members

import (
	"context"
	"fmt"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"dlm/client"
	"dlm/cmd/dlm/internal/cli"
	"dlm/cmd/dlm/internal/cli/cmdline"
	"dlm/cmd/dlm/internal/cli/exit"
	"dlm/cmd/dlm/internal/cli/serverprobe"
	"dlm/cmd/dlm/internal/cli/stdio"
	"dlm/cmd/dlm/internal/view/memberview"
	"dlm/cmd/internal/human"
)

func newMembersReplace(g *cli.Globals) *cobra.Command {
	return &cobra.Command{
		Use:   "replace OLD NEW",
		Short: "Replace a member with a new one",
		Long: `Waits until the member NEW has caught up, and then removes OLD. Start NEW first, with --join and an
empty data directory.

NEW, or an older spare, is promoted in the same step, so the cluster never tolerates fewer failures than
before. If a spare has OLD's vote, it hands it to NEW within 10s.

Give OLD by its ID, from 'dlm members'. A name or an address means whichever member has it at that
moment, so a late or repeated command could remove a server that was rebuilt meanwhile.

You do not need this command if the new server has the address and the name of an unreachable member:
it replaces that member automatically.`,
		Example:           `  dlm members replace 5f0c8a1be2d94c77 d.example:50051`,
		Args:              cmdline.Arguments(0, 2),
		ValidArgsFunction: completeMembers(g),
		RunE: func(_ *cobra.Command, args []string) error {
			if len(args) != 2 {
				return exit.Usagef("two members are needed, the old one and the new one: dlm members replace OLD NEW")
			}
			return g.WithClient(func(ctx context.Context, c *client.Client) error {
				old, successor, err := waitForSuccessor(ctx, g, c, args[0], args[1])
				if err != nil {
					return err
				}
				ctx, cancel := context.WithTimeout(ctx, max(memberChangeTimeout, g.Connect))
				defer cancel()
				if err := c.ReplaceMember(ctx, old.RawID, successor.RawID, cli.Operator()); err != nil {
					return err
				}
				return reportRemoval(ctx, c, old)
			})
		},
	}
}

// waitForSuccessor returns both members once the new one has caught up. There is no timeout for that,
// because a large log may take long.
func waitForSuccessor(
	ctx context.Context, g *cli.Globals, c *client.Client, oldName, newName string,
) (old, m memberview.Member, err error) {
	began := time.Now()
	for reported := false; ; reported = true {
		all, err := listOnce(ctx, g, c)
		if err != nil {
			return old, m, err
		}
		if old, err = findMember(all, oldName); err != nil {
			return old, m, err
		}
		m, err = findMember(all, newName)
		switch {
		case err != nil && exit.CodeOf(err) == exit.Absent && time.Since(began) < joinTime:
		// The new server may still be starting.
		case err != nil && exit.CodeOf(err) == exit.Absent:
			return old, m, exit.Errorf(exit.Absent, "%w. %s", err, howToJoin(old, all))
		case err != nil:
			return old, m, err
		case m.RawID == old.RawID:
			return old, m, exit.Usagef("%s and %s are the same member", human.Printable(oldName),
				human.Printable(newName))
		case m.Ready:
			return old, m, nil
		case !reported:
			fmt.Fprintf(stdio.Stderr, "waiting until %s has caught up: %d entries to go\n", m.DisplayName(), m.Lag)
		}
		select {
		case <-time.After(serverprobe.PollInterval):
		case <-ctx.Done():
			return old, m, context.Cause(ctx)
		}
	}
}

// joinTime is how long a newly started server may take to join.
const joinTime = 5 * time.Second

// howToJoin says how to start the replacement for old.
func howToJoin(old memberview.Member, all []memberview.Member) string {
	var others []string
	for _, v := range all {
		if v.RawID != old.RawID && v.Works && v.Address != "" {
			others = append(others, v.Address)
		}
	}
	if len(others) == 0 {
		return "There is no other healthy member that a new server could join"
	}
	return "Start the new server with an empty data directory, the same --peer-secret or TLS flags as the " +
		"others, and --join " + strings.Join(others, ",")
}
