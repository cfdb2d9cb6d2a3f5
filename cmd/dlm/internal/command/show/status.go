package show

import (
	"context"
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"time"

	"github.com/spf13/cobra"

	"dlm/client"
	"dlm/cmd/dlm/internal/cli"
	"dlm/cmd/dlm/internal/cli/cmdline"
	"dlm/cmd/dlm/internal/view/memberview"
	"dlm/cmd/dlm/internal/view/output"
	"dlm/cmd/internal/human"
	"dlm/internal/acl"
	"dlm/internal/memberid"
)

// StatusView is the status as printed. Ids are in hexadecimal, as in the server's log.
type StatusView struct {
	Server        string `json:"server" doc:"the address that was asked"`
	Version       string `json:"version" doc:"the leader's version"`
	ClusterID     string `json:"cluster_id" doc:"in hexadecimal, as in the log"`
	MemberID      string `json:"member_id" doc:"the leader's ID, in hexadecimal"`
	Term          uint64 `json:"term" doc:"the Raft term"`
	Index         uint64 `json:"index" doc:"the last log index that was applied"`
	SnapshotIndex uint64 `json:"snapshot_index" doc:"the log index of the newest snapshot"`
	Sessions      uint64 `json:"sessions" doc:"the number of open sessions"`
	Locks         uint64 `json:"locks" doc:"the number of locks that are held, waited for or in lock-delay"`
	Waiters       uint64 `json:"waiters" doc:"the number of waiters on all locks"`
	Files         uint64 `json:"files" doc:"the number of files"`
	LastToken     uint64 `json:"last_token" doc:"the highest fencing token granted so far"`
	Caller        string `json:"caller" doc:"the name under which you are authenticated; empty if you are not"`

	QuietSecs float64 `json:"quiet_seconds,omitempty" doc:"how much longer a restored or recovered cluster grants no locks"`

	OpenToAll bool `json:"open_to_all,omitempty" doc:"for an operator: a rule lets every authenticated client do everything but operate"`

	Members           []memberview.Member `json:"members" doc:"all members, including the leader"`
	ToleratedFailures int                 `json:"tolerated_failures" doc:"how many more ready voters may stop without losing quorum"`
	Disputed          []string            `json:"disputed,omitempty" doc:"IDs of members whose lock tables have diverged, if no majority says which is right"`
	Stalled           string              `json:"stalled,omitempty" doc:"why the cluster cannot commit; dlm then exits with 1"`
	Next              string              `json:"next,omitempty" doc:"what an operator should do next"`

	Settings []cli.Setting `json:"settings" doc:"the connection settings, and where each came from"`
}

func NewStatus(g *cli.Globals) *cobra.Command {
	var out output.Format
	cmd := &cobra.Command{
		Use:   "status",
		Short: "Show the cluster's health and the size of its tables",
		Long: `Shows the health of the cluster, and what to do if something needs attention.

dlm prints the leader's member ID, its Raft term and log index, and the number of sessions, locks,
waiters and files, the name under which you are authenticated, and where dlm's settings came from.
For a cluster it also lists the members and says which of them may be stopped. If something needs
attention, the last line says what to do next. After a restore or a recovery, it shows how much longer
the cluster grants no locks.

If the leader's pending log entries have made no progress for 5 s, the cluster cannot commit. dlm
then prints the same output, names the lagging voters on standard error, and exits with 1.`,
		Example: `  dlm status
  dlm status -o json`,
		Args:              cmdline.NoArguments,
		ValidArgsFunction: cobra.NoFileCompletions,
		RunE: func(*cobra.Command, []string) error {
			return g.Call(func(ctx context.Context, c *client.Client) error {
				s, err := c.Status(ctx)
				if err != nil {
					return err
				}
				v := StatusView{
					Server: g.Server, Version: s.GetVersion(), ClusterID: hex.EncodeToString(s.GetClusterId()),
					MemberID: memberid.Format(s.GetMemberId()), Term: s.GetTerm(), Index: s.GetIndex(),
					SnapshotIndex: s.GetSnapshotIndex(), Sessions: s.GetSessions(), Locks: s.GetLocks(),
					Waiters: s.GetWaiters(), Files: s.GetFiles(), LastToken: s.GetLastToken(), Caller: s.GetCaller(),
				}
				quiet := time.Duration(s.GetQuietNanos())
				v.QuietSecs = output.Secs(quiet)
				v.Members, err = memberview.List(ctx, c)
				if err != nil {
					return err
				}
				v.OpenToAll = allowsEverybody(ctx, c)
				v.Settings = g.Settings()
				v.Next = memberview.NextStep(v.Members)
				v.Disputed = memberview.Diverged(v.Members)
				v.ToleratedFailures = memberview.ToleratedFailures(v.Members)
				v.Stalled = memberview.Stall(v.Members)
				err = out.Print(v, func(w io.Writer) {
					output.Pairs(w, "server", v.Server, "version", v.Version, "cluster", v.ClusterID,
						"member", v.MemberID, "term", v.Term, "index", v.Index, "snapshot", v.SnapshotIndex,
						"sessions", v.Sessions,
						"locks", v.Locks, "waiters", v.Waiters, "files", v.Files, "last token", v.LastToken)
					if quiet > 0 {
						output.Line(w, "grants locks", "in "+human.Span(quiet)+", when the old cluster's leases have expired")
					}
					if v.Caller != "" {
						output.Line(w, "caller", v.Caller)
					}
					output.Line(w, "settings", cli.DescribeSettings(v.Settings))
					if len(v.Members) > 1 {
						fmt.Fprintln(w)
						memberview.Table(w, v.Members)
					}
					if v.OpenToAll {
						fmt.Fprintln(w, "\n"+openToAll)
					}
					memberview.PrintAdvice(w, v.Members)
				})
				if err == nil && v.Stalled != "" {
					return errors.New(v.Stalled)
				}
				return err
			})
		},
	}
	out.Add(cmd)
	return cmd
}

const openToAll = "The rule '" + acl.Everybody + "' lets every certificate and access token use all locks and files.\n" +
	"Give each client its own rules, and remove that line; 'dlm help rights set' says how."

// allowsEverybody reports whether the caller may read the permissions, and these contain the rule
// acl.Everybody.
func allowsEverybody(ctx context.Context, c *client.Client) bool {
	ctx, cancel := cli.WithDetailTimeout(ctx)
	defer cancel()
	// Ask first, because a denied read would leave an audit line.
	if self, _ := c.TestRight(ctx, "", "operate", ""); self.Line == 0 {
		return false
	}
	rights, _ := c.Rights(ctx)
	return acl.AllowsEverybody(rights.GetText())
}
