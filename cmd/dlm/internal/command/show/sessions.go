package show

import (
	"context"
	"io"
	"time"

	"github.com/spf13/cobra"

	"dlm/client"
	"dlm/cmd/dlm/internal/cli"
	"dlm/cmd/dlm/internal/cli/cmdline"
	"dlm/cmd/dlm/internal/view/listing"
	"dlm/cmd/dlm/internal/view/lockview"
	"dlm/cmd/dlm/internal/view/output"
	"dlm/cmd/internal/human"
)

// SessionView is one session as printed. Durations are in seconds of cluster time.
type SessionView struct {
	Session  uint64  `json:"session" doc:"session ID"`
	Label    string  `json:"label" doc:"label chosen by the client"`
	Client   string  `json:"client,omitempty" doc:"authenticated client name"`
	Instance uint64  `json:"instance" doc:"number of processes that have attached so far"`
	TTLSecs  float64 `json:"ttl_seconds" doc:"session TTL"`
	AgeSecs  float64 `json:"age_seconds" doc:"time since the session was opened"`
	LeftSecs float64 `json:"lease_seconds" doc:"time until the session expires unless renewed"`
	Holds    uint64  `json:"holds" doc:"number of locks held"`
	Waits    uint64  `json:"waits" doc:"number of locks awaited"`
	Revoked  bool    `json:"revoked" doc:"true if the session was revoked and is not closed yet"`

	ttl, age, left time.Duration
}

func viewSession(s client.SessionInfo) SessionView {
	v := SessionView{
		Session: s.GetSession(), Label: s.GetLabel(), Client: s.GetWho(), Instance: s.GetInstance(),
		Holds: s.GetHolds(), Waits: s.GetWaits(), Revoked: s.GetRevoked(), ttl: time.Duration(s.GetTtlNanos()),
		age: output.Between(s.GetOpened(), s.Stamp), left: output.Between(s.Stamp, s.GetSessionDeadline()),
	}
	v.TTLSecs, v.AgeSecs, v.LeftSecs = output.Secs(v.ttl), output.Secs(v.age), output.Secs(v.left)
	return v
}

func NewSessions(g *cli.Globals) *cobra.Command {
	var out output.Format
	cmd := &cobra.Command{
		Use:   "sessions",
		Short: "List sessions with their owners and leases",
		Long: `Lists the open sessions, with their owners and leases.

INSTANCE counts the processes that have attached to the session. UNTIL
is the time until the session and its locks expire unless it is renewed.`,
		Example: `  dlm sessions
  dlm sessions -o json`,
		Args:              cmdline.NoArguments,
		ValidArgsFunction: cobra.NoFileCompletions,
		RunE: func(*cobra.Command, []string) error {
			return g.WithClient(func(ctx context.Context, c *client.Client) error {
				head := []any{"SESSION", "STATE", "HOLDS", "WAITS", "OPENED", "UNTIL", "TTL", "INSTANCE", "LABEL"}
				return listing.Print(ctx, g, out, c.Sessions, viewSession, head, func(w io.Writer, s SessionView) {
					state := "open"
					if s.Revoked {
						state = "revoked"
					}
					output.Line(w, s.Session, state, s.Holds, s.Waits,
						human.Span(s.age)+" ago", "in "+human.Span(s.left),
						human.Duration(s.ttl), s.Instance,
						lockview.Party{Session: s.Session, Client: s.Client, Label: s.Label}.Who())
				})
			})
		},
	}
	out.Add(cmd)
	return cmd
}
