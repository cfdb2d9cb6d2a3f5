package show

import (
	"context"
	"errors"
	"fmt"
	"io"
	"iter"
	"slices"
	"time"

	"github.com/spf13/cobra"

	dlmv1 "dlm/api/dlm/v1"
	"dlm/client"
	"dlm/cmd/dlm/internal/cli"
	"dlm/cmd/dlm/internal/cli/cmdline"
	"dlm/cmd/dlm/internal/cli/complete"
	"dlm/cmd/dlm/internal/cli/exit"
	"dlm/cmd/dlm/internal/cli/stdio"
	"dlm/cmd/dlm/internal/view/listing"
	"dlm/cmd/dlm/internal/view/lockview"
	"dlm/cmd/dlm/internal/view/output"
	"dlm/cmd/internal/human"
	"dlm/internal/holdend"
)

// EndedView is one ended hold as printed.
type EndedView struct {
	Lock        string   `json:"lock" doc:"lock name"`
	Mode        string   `json:"mode" doc:"exclusive or shared"`
	Token       uint64   `json:"token" doc:"fencing token"`
	Slots       []uint64 `json:"slots,omitempty" doc:"semaphores only: the hold's slots, if its weight is at most 1024"`
	SlotNames   []string `json:"slot_names,omitempty" doc:"named pools only: the names that those slots had"`
	Session     uint64   `json:"session" doc:"session ID"`
	Label       string   `json:"label,omitempty" doc:"session label"`
	Client      string   `json:"client,omitempty" doc:"authenticated client name"`
	Began       string   `json:"began,omitempty" doc:"time of the grant by the leader's clock, in RFC 3339; absent if unknown"`
	Ended       string   `json:"ended,omitempty" doc:"time of the end, likewise"`
	Freed       string   `json:"freed,omitempty" doc:"revoked and kept holds only: when it stopped blocking the lock"`
	HeldSecs    float64  `json:"held_seconds" doc:"duration of the hold, in cluster time"`
	WaitedSecs  float64  `json:"waited_seconds" doc:"time in the queue before the grant"`
	Reason      string   `json:"reason" doc:"released, handed_over, mode_changed, session_closed, session_expired, hold_limit, lock_revoked, session_revoked or aborted"`
	GivenUp     bool     `json:"given_up,omitempty" doc:"true if the holder declared the loss"`
	Explanation string   `json:"explanation" doc:"the reason in words, which may change"`
	Why         string   `json:"why,omitempty" doc:"revocations only: the operator's reason"`
	By          string   `json:"by,omitempty" doc:"revocations only: the operator's label"`
	ByClient    string   `json:"by_client,omitempty" doc:"revocations only: the operator's authenticated client name"`
	ExitStatus  *int     `json:"exit_status,omitempty" doc:"exit status of the command under 'dlm lock', or 128 plus its signal"`

	hold *dlmv1.EndedHold
}

func viewEnded(h *dlmv1.EndedHold) EndedView {
	end := holdend.End{
		Reason: holdend.Reason(h.GetEnd()), Exited: h.ExitStatus != nil, GivenUp: h.GetGivenUp(),
		Why: h.GetWhy(), By: h.GetByLabel(), ByClient: h.GetByWho(),
		Blocked: holdend.Between(h.GetEndedUnixMillis(), h.GetFreedUnixMillis()),
	}
	v := EndedView{
		Lock: h.GetLock(), Mode: output.ModeName(h.GetMode()), Token: h.GetToken(),
		Session: h.GetSession(), Label: h.GetLabel(), Client: h.GetWho(),
		Began: holdend.Date(h.GetBeganUnixMillis()), Ended: holdend.Date(h.GetEndedUnixMillis()),
		Freed:      holdend.Date(h.GetFreedUnixMillis()),
		HeldSecs:   output.Secs(time.Duration(h.GetHeldNanos())),
		WaitedSecs: output.Secs(time.Duration(h.GetWaitedNanos())),
		Reason:     end.Reason, Explanation: end.String(), Why: end.Why, By: end.By, ByClient: end.ByClient,
		GivenUp: end.GivenUp, Slots: client.SlotNumbers(h.GetSlots()), hold: h,
		SlotNames: lockview.SlotNames(client.NamedSlots(h.GetSlots())),
	}
	if end.Exited {
		v.ExitStatus = new(int(h.GetExitStatus()))
	}
	return v
}

const HistoryRecords = "losses, holds of a second or more, and those of 'dlm lock', of named slots or with a minimum hold time"

func NewHistory(g *cli.Globals) *cobra.Command {
	var out output.Format
	var filter historyFilter
	cmd := &cobra.Command{
		Use:   "history [NAME]",
		Short: "List past holds, and why they ended",
		Long: `Lists the ended holds of the locks whose names start with NAME (default: all),
the most recently ended first. Some very short holds are not recorded.

'dlm locks' shows the holds that have not ended. Without the permission to read the whole prefix, dlm shows only the lock of exactly that name.

The cluster records ` + HistoryRecords + `.
When the history is full, the busiest locks lose their oldest records first. A try that failed is no
hold, so a skipped run leaves no record.

BEGAN and ENDED come from the leader's clock, and are shown in your time zone. HELD and WAITED are in
cluster time, which pauses while there is no leader. A session expires one TTL after its last renewal,
so its holder may have stopped that much earlier.

EXIT is the exit status of the command under 'dlm lock', or 128 plus its signal. It is missing if dlm
died or could not reach the cluster.`,
		Example: `  dlm lock nightly -- sleep 1; dlm history nightly
  dlm lock nightly -- true; dlm history -n 5
  dlm history --lost --since 24h -o json`,
		Args:              cmdline.Arguments(0, 1),
		ValidArgsFunction: completeHistory(g),
		RunE: func(cmd *cobra.Command, args []string) error {
			if cmd.Flags().Changed("slot") && filter.slot == "" {
				return exit.Usagef("--slot is empty; name a slot, or omit the flag")
			}
			if len(args) > 0 {
				filter.Prefix = args[0]
			}
			return g.WithClient(func(ctx context.Context, c *client.Client) error {
				return printHistory(ctx, g, c, filter, out)
			})
		},
	}
	out.Add(cmd)
	cmd.Flags().BoolVar(&filter.Lost, "lost", false, "list only the holds that expired, were revoked or were given up")
	cmd.Flags().UintVarP(&filter.count, "limit", "n", 0, "list at most this `number` of holds (default: all)")
	cmd.Flags().Var(cmdline.PositiveDuration(&filter.since), "since",
		"list only the holds that ended within this time")
	cmd.Flags().StringVar(&filter.slot, "slot", "",
		"list only the holds of the slot with this `name` or number; exclusive holds have no slots")
	_ = cmd.RegisterFlagCompletionFunc("slot", complete.SlotName(g))
	return cmd
}

// historyFilter selects the holds that dlm history prints.
type historyFilter struct {
	client.HistoryFilter
	count uint          // 0: all
	since time.Duration // 0: of any age
	slot  string        // a name or a number; "": any
}

// read returns the matching holds. It does not stop at the first that is too old, because a leader's
// clock may have been wrong.
func (f historyFilter) read(ctx context.Context, c *client.Client) iter.Seq2[*dlmv1.EndedHold, error] {
	return func(yield func(*dlmv1.EndedHold, error) bool) {
		listed := uint(0)
		for h, err := range c.History(ctx, f.HistoryFilter) {
			if err == nil && (f.isTooOld(h) || !f.matchesSlot(h)) {
				continue
			}
			listed++
			if !yield(h, err) || listed == f.count {
				return
			}
		}
	}
}

func (f historyFilter) isTooOld(h *dlmv1.EndedHold) bool {
	return f.since > 0 && time.Since(time.UnixMilli(int64(h.GetEndedUnixMillis()))) > f.since
}

func (f historyFilter) matchesSlot(h *dlmv1.EndedHold) bool {
	return f.slot == "" || lockview.HasSlot(h.GetSlots(), f.slot)
}

func printHistory(
	ctx context.Context, g *cli.Globals, c *client.Client, filter historyFilter, out output.Format,
) error {
	exact := filter
	exact.Prefix, exact.Lock = "", filter.Prefix
	read := listing.OrExactName(filter.Prefix,
		func(ctx context.Context) iter.Seq2[*dlmv1.EndedHold, error] { return filter.read(ctx, c) },
		func(ctx context.Context) iter.Seq2[*dlmv1.EndedHold, error] { return exact.read(ctx, c) })
	head := []any{"LOCK", "MODE", "TOKEN", "BEGAN", "ENDED", "HELD", "WAITED", "EXIT", "WHO", "END"}
	empty := true
	err := listing.Print(ctx, g, out, read, viewEnded, head, func(w io.Writer, v EndedView) {
		empty = false
		endedLine(w, v)
	})
	if errors.Is(err, client.ErrDenied) && filter.Prefix == "" {
		return fmt.Errorf("%w\nYou can add a prefix that you may read, as in 'dlm history PREFIX'", err)
	}
	if err == nil && empty && out != "json" {
		explainEmptyHistory()
	}
	return err
}

func explainEmptyHistory() {
	fmt.Fprintf(stdio.Stderr, "dlm: no ended hold matches; NAME is the start of a name. The cluster records %s; "+
		"'dlm locks' shows current holders\n", HistoryRecords)
}

func endedLine(w io.Writer, v EndedView) {
	exit := "-"
	if v.ExitStatus != nil {
		exit = fmt.Sprint(*v.ExitStatus)
	}
	h := v.hold
	waited := human.Span(time.Duration(h.GetWaitedNanos()))
	if v.Began == "" { // granted before the cluster kept a history
		waited = "-"
	}
	mode := v.Mode
	if len(v.Slots) > 0 {
		mode += " (" + lockview.DescribeSlots(v.Slots, v.SlotNames) + ")"
	}
	output.Line(w, human.Printable(v.Lock), mode, v.Token,
		localDate(h.GetBeganUnixMillis()), localDate(h.GetEndedUnixMillis()),
		human.Span(time.Duration(h.GetHeldNanos())), waited, exit,
		lockview.Party{Session: v.Session, Client: v.Client, Label: v.Label}.Who(), human.Printable(v.Explanation))
}

func localDate(unixMillis uint64) string {
	if unixMillis == 0 {
		return "-"
	}
	return time.UnixMilli(int64(unixMillis)).Format(time.DateTime + " MST")
}

// completeHistory offers the locks that have a history, most of which are free now.
func completeHistory(g *cli.Globals) cobra.CompletionFunc {
	return func(_ *cobra.Command, args []string, prefix string) ([]string, cobra.ShellCompDirective) {
		if len(args) > 0 {
			return nil, cobra.ShellCompDirectiveNoFileComp
		}
		return complete.Collect(g, func(ctx context.Context, c *client.Client, add func(string) bool) {
			var seen []string
			for h, err := range c.History(ctx, client.HistoryFilter{Prefix: prefix}) {
				if err != nil {
					return
				}
				if slices.Contains(seen, h.GetLock()) {
					continue
				}
				seen = append(seen, h.GetLock())
				if !add(h.GetLock()) {
					return
				}
			}
		})
	}
}
