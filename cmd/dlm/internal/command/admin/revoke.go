package admin

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"time"

	"github.com/spf13/cobra"

	dlmv1 "dlm/api/dlm/v1"
	"dlm/client"
	"dlm/cmd/dlm/internal/cli"
	"dlm/cmd/dlm/internal/cli/cmdline"
	"dlm/cmd/dlm/internal/cli/complete"
	"dlm/cmd/dlm/internal/cli/exit"
	"dlm/cmd/dlm/internal/view/explain"
	"dlm/cmd/dlm/internal/view/lockview"
	"dlm/cmd/dlm/internal/view/output"
	"dlm/cmd/internal/human"
	"dlm/internal/shell"
)

// RevokeView is what `revoke` prints.
type RevokeView struct {
	Lock     string        `json:"lock,omitempty" doc:"the revoked lock"`
	Session  uint64        `json:"session,omitempty" doc:"the revoked session"`
	Tokens   []uint64      `json:"tokens" doc:"the tokens that became invalid"`
	Holds    []revokedHold `json:"holds" doc:"the holds that were taken; with --session, at most 1,000"`
	Unlisted uint64        `json:"unlisted,omitempty" doc:"the number of further holds that were taken"`
	Now      bool          `json:"now" doc:"true with --now"`
	// BlockedSecs is the longest time for which a revoked hold can still block the next holder.
	BlockedSecs float64 `json:"blocked_seconds" doc:"longest time that the next holder waits for an acknowledgement; 0 if the caller may not read it"`

	blocked  time.Duration
	blocking []uint64 // the tokens, among those revoked, whose holders have not yet acknowledged
}

type revokedHold struct {
	Lock  string `json:"lock" doc:"the lock's name"`
	Token uint64 `json:"token" doc:"the hold's token"`
	Kept  bool   `json:"kept" doc:"true if the hold had ended, and was only kept for its minimum hold time"`
}

func (v *RevokeView) add(losses []*dlmv1.Loss) {
	for _, l := range losses {
		kept := l.GetReason() == dlmv1.Reason_REASON_OK
		v.Tokens = append(v.Tokens, l.GetToken())
		v.Holds = append(v.Holds, revokedHold{Lock: l.GetLock(), Token: l.GetToken(), Kept: kept})
	}
}

// revokeFlags are the flags of `dlm revoke`.
type revokeFlags struct {
	out            output.Format
	session, token uint64
	now, all       bool
	slot, why      string
}

func NewRevoke(g *cli.Globals) *cobra.Command {
	var f revokeFlags
	cmd := &cobra.Command{
		Use:   "revoke NAME | revoke --session ID",
		Short: "Revoke a lock or a session",
		Long:  revokeLong,
		Example: `  dlm revoke deploy --token 3652135817330689 --why "wrong version, call Ann"
  dlm revoke --session 3933610794022698 --why "host is being replaced"
  dlm revoke deploy --token 3652135817330689 --now --why "host is dead"`,
		Args:              f.check,
		ValidArgsFunction: complete.Lock(g),
		RunE:              func(_ *cobra.Command, args []string) error { return f.run(g, args) },
	}
	f.out.Add(cmd)
	flags := cmd.Flags()
	flags.Var(cmdline.ID(&f.session), "session", "revoke the session with this `id`")
	flags.Var(cmdline.ID(&f.token), "token",
		"revoke the hold with this token `number`")
	flags.Var(cmdline.Slot(&f.slot), "slot", "revoke the hold of the slot with this name or number")
	_ = cmd.RegisterFlagCompletionFunc("slot", complete.SlotName(g))
	flags.BoolVar(&f.all, "all", false, "revoke every hold that the lock has at that moment")
	flags.StringVar(&f.why, "why", "", "reason to report to the holder and write to the server's log")
	flags.BoolVar(&f.now, "now", false,
		"do not wait for the holder to stop, which is unsafe unless it is dead or its resources check fencing tokens")
	return cmd
}

const revokeLong = `Revokes the hold of the lock NAME that has the --token, or a --session with all its holds and
waits.

The tokens become invalid immediately, so appends and renewals that use them fail.

Take the token from 'dlm locks NAME'. Without --token, dlm revokes whoever holds the lock at that
moment, so a late or repeated command stops the next job. That needs --all with --now, if the lock has
several holders, or if you may not read its holders.

In a pool, --slot revokes whoever has that slot at that moment, with all other slots of that hold. With
--now it also needs the --token, and revokes nothing unless that hold has the slot.

The next holder waits until the previous one acknowledges that it has stopped, or until the lease that
was running at the time of the revocation expires. 'dlm lock' acknowledges after terminating its
command (SIGTERM, then SIGKILL after its --kill-after), unless its whole session was revoked. A lock
that is only kept for its minimum hold time is freed at once, also by --session after that session has
ended.

The holder receives the text of --why. The server logs it with the caller's user, host and process.

WARNING: --now skips the wait. The next holder may get the lock while the previous one is still
working, until that one learns of the revocation or its lease expires. Use --now only if the holder is
dead or every resource that it touches checks fencing tokens.`

// check validates the arguments against the flags.
func (f *revokeFlags) check(cmd *cobra.Command, args []string) error {
	switch {
	case len(args) > 1:
		return fmt.Errorf("revoke: expected one lock, but got %d; to name a slot of a pool, use --slot", len(args))
	case len(args) == 1 && f.session != 0:
		return fmt.Errorf("revoke: specify lock %q or session %d, not both; use --token to select one hold",
			args[0], f.session)
	case len(args) == 0 && f.session == 0:
		return fmt.Errorf("revoke: missing lock name or --session; usage: dlm %s", cmd.Use)
	case f.session != 0 && f.token != 0:
		return fmt.Errorf("revoke: --token cannot be combined with --session")
	case f.all && (f.token != 0 || f.session != 0):
		return fmt.Errorf("revoke: --all cannot be combined with --token or --session")
	case f.slot != "" && (f.all || f.session != 0):
		return fmt.Errorf("revoke: --slot cannot be combined with --all or --session")
	}
	return nil
}

func (f *revokeFlags) namesNoHold() bool { return f.token == 0 && f.session == 0 && !f.all }

// spellings returns advice on the flags that select the holds to revoke. It proposes no token, because
// only the operator knows which holder is safe to revoke.
func (f *revokeFlags) spellings(lock string) string {
	return fmt.Sprintf("To revoke one hold, add its token from '%s':  --token TOKEN\n"+
		"To revoke whoever holds the lock, add:  --all", "dlm locks "+shell.Quote(lock))
}

// chosenHold returns the token of the hold to revoke, or 0 for all holds of the lock.
func (f *revokeFlags) chosenHold(ctx context.Context, g *cli.Globals, c *client.Client, lock string) (uint64, error) {
	switch {
	case f.slot != "":
		return f.holdOfSlot(ctx, g, c, lock)
	case f.namesNoHold():
		return f.soleHold(ctx, g, c, lock)
	}
	return f.token, nil
}

// soleHold returns the token of the lock's only hold, or 0 if it has none. A revocation with that token
// spares a holder that arrives meanwhile.
func (f *revokeFlags) soleHold(ctx context.Context, g *cli.Globals, c *client.Client, lock string) (uint64, error) {
	ctx, cancel := g.WithTimeout(ctx)
	defer cancel()
	info, err := c.GetLock(ctx, lock)
	switch holders := info.GetHolders(); {
	case exit.IsDenied(err):
		return 0, explain.WithHint(err, "dlm cannot tell whether the lock has several holders. "+
			"With --token or --all, it needs only the permission to revoke.")
	case err != nil && !errors.Is(err, client.ErrNotFound):
		return 0, err
	case len(holders) > 1:
		advice := f.spellings(lock)
		if info.GetPool().GetNamed() {
			advice += "\nTo revoke whoever has one slot, add:  --slot NAME"
		}
		return 0, exit.Unsafef("revoke: lock %q has several holders, so nothing was revoked\n%s", lock, advice)
	case len(holders) == 1:
		return holders[0].GetToken(), nil
	}
	return 0, nil
}

func (f *revokeFlags) run(g *cli.Globals, args []string) error {
	if f.now && f.slot != "" && f.token == 0 {
		return exit.Unsafef("revoke: --now needs --token, because the slot may have a new holder by now\n"+
			"Add the token from 'dlm locks %s':  --token TOKEN", shell.Quote(args[0]))
	}
	if f.now && f.namesNoHold() {
		return exit.Unsafef("revoke: --now needs --token or --all, because the lock may have a new holder by now\n%s",
			f.spellings(args[0]))
	}
	opts := []client.RevokeOption{client.RevokeWhy(f.why), client.RevokeBy(cli.Operator())}
	if f.now {
		opts = append(opts, client.RevokeNow())
	}
	v := RevokeView{Session: f.session, Tokens: []uint64{}, Holds: []revokedHold{}, Now: f.now}
	err := g.WithClient(func(ctx context.Context, c *client.Client) error {
		if f.session != 0 {
			return v.revokeSession(ctx, g, c, opts)
		}
		v.Lock = args[0]
		token, err := f.chosenHold(ctx, g, c, v.Lock)
		if err != nil {
			return err
		}
		return v.revokeLock(ctx, g, c, append(opts, client.RevokeToken(token)))
	})
	if err != nil {
		return err
	}
	v.BlockedSecs = output.Secs(v.blocked)
	return f.out.Print(v, v.table)
}

func (v *RevokeView) revokeLock(ctx context.Context, g *cli.Globals, c *client.Client, opts []client.RevokeOption) error {
	var holders map[uint64]string
	if g.Attended() {
		holders = holdersOf(ctx, c, v.Lock)
	}
	call, answered := g.WithTimeout(ctx)
	losses, err := c.Revoke(call, v.Lock, opts...)
	answered()
	if err != nil {
		return err
	}
	v.add(losses)
	if names := losers(holders, v.Tokens); names != "" {
		g.Notef("%s was held by %s", human.Printable(v.Lock), names)
	}
	ctx, cancel := cli.WithDetailTimeout(ctx)
	defer cancel()
	info, _ := c.GetLock(ctx, v.Lock)
	for _, h := range info.GetHolders() {
		if p := lockview.OfHolder(h, info.Stamp); p.Revoked {
			v.blocked = max(v.blocked, p.Left)
			if slices.Contains(v.Tokens, h.GetToken()) {
				v.blocking = append(v.blocking, h.GetToken())
			}
		}
	}
	return nil
}

func (v *RevokeView) revokeSession(
	ctx context.Context, g *cli.Globals, c *client.Client, opts []client.RevokeOption,
) (err error) {
	owner := ""
	if g.Attended() {
		if owner, err = ownerOf(ctx, g, c, v.Session); err != nil {
			return err
		}
	}
	call, answered := g.WithTimeout(ctx)
	losses, total, err := c.RevokeSessionHolds(call, v.Session, opts...)
	answered()
	if err != nil {
		return err
	}
	v.add(losses)
	v.Unlisted = total - uint64(len(losses))
	if owner != "" {
		g.Notef("session %d belonged to %s", v.Session, owner)
	}
	if s, stamp := findSession(ctx, c, v.Session); s.GetHolds() > 0 {
		v.blocked = output.Between(stamp, s.GetSessionDeadline())
	}
	return nil
}

func (v *RevokeView) table(w io.Writer) {
	if v.Session != 0 {
		output.Line(w, fmt.Sprintf("revoked session %d", v.Session))
	}
	for _, h := range v.Holds {
		text := fmt.Sprintf("revoked %s (token %d)", human.Printable(h.Lock), h.Token)
		if h.Kept && v.Session != 0 {
			text += ", which was kept for its minimum hold time"
		}
		output.Line(w, text)
	}
	if v.Unlisted > 0 {
		output.Line(w, fmt.Sprintf("revoked %d more holds", v.Unlisted))
	}
	if v.blocked > 0 {
		output.Line(w, fmt.Sprintf("the next holder waits up to %s for the previous one to confirm that it has stopped",
			human.Span(v.blocked)))
		v.adviseOnSkippingTheWait(w)
	}
}

// adviseOnSkippingTheWait prints the commands that end the wait. By the time the operator has made sure
// that the holder has stopped, the lock may have a new holder. The commands name a token or a session,
// so they do not affect that new holder.
func (v *RevokeView) adviseOnSkippingTheWait(w io.Writer) {
	var commands []string
	if v.Session != 0 {
		commands = append(commands, fmt.Sprintf("dlm revoke --session %d --now", v.Session))
	}
	for _, token := range v.blocking[:min(len(v.blocking), maxNamed)] {
		commands = append(commands, cli.RevokeCommand(v.Lock, token, "--now"))
	}
	if len(commands) == 0 {
		return
	}
	output.Line(w, "to skip that wait, first make sure that the previous holder's work has stopped, then run:")
	for _, command := range commands {
		output.Line(w, "  "+command)
	}
	if more := len(v.blocking) - maxNamed; more > 0 {
		output.Line(w, fmt.Sprintf("  and likewise for %s", output.Count(more, "more token")))
	}
}
