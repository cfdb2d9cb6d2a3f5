package script

import (
	"errors"
	"fmt"
	"io"
	"strings"

	"github.com/spf13/cobra"

	"dlm/client"
	"dlm/cmd/dlm/internal/cli"
	"dlm/cmd/dlm/internal/cli/cmdline"
	"dlm/cmd/dlm/internal/cli/complete"
	"dlm/cmd/dlm/internal/cli/exit"
	"dlm/cmd/dlm/internal/hold/enclosing"
	"dlm/cmd/dlm/internal/hold/scripthold"
	"dlm/cmd/dlm/internal/view/explain"
	"dlm/cmd/dlm/internal/view/lockview"
	"dlm/cmd/dlm/internal/view/output"
	"dlm/cmd/internal/human"
)

// ReleaseView is what `release` prints.
type ReleaseView struct {
	Lock          string `json:"lock" doc:"lock name"`
	Token         uint64 `json:"token" doc:"token of the released hold"`
	Session       uint64 `json:"session" doc:"ID of the session that held it"`
	SessionClosed bool   `json:"session_closed" doc:"true if the session held nothing else and was closed"`
	NextToken     uint64 `json:"next_token,omitempty" doc:"with --to: the new holder's token; absent if the handover did not happen"`

	Clean    []string `json:"clean,omitempty" doc:"with --clean: the names of the slots"`
	Disabled []string `json:"disabled,omitempty" doc:"with --disable: the names of the slots, if they are known to be disabled"`
}

func NewRelease(g *cli.Globals) *cobra.Command {
	f := &scripthold.Flags{}
	var out output.Format
	var to uint64
	var marks slotMarks
	cmd := &cobra.Command{
		Use:   "release [NAME]",
		Short: "Release a script's lock",
		Long: `Releases the lock, and closes the session if it holds no other lock. If the lock was already
lost, prints the reason and exits with 70.

After 'dlm lock --detach', it first waits for the script's background processes, as 'dlm lock' does after
a success, and then releases all locks of that hold. A subshell or a called script must pass NAME.

Releasing a revoked lock acknowledges that the script has stopped, so the next holder gets the lock
immediately. Other revoked locks of the session stay blocked until they are released too. If the whole
session was revoked, it cannot be attached to or released, and the next holder waits for its lease to
expire.

Named slots stay dirty unless you pass --clean. --disable needs no pools permission. A lost hold marks
nothing. For a hold without named slots, both flags exit with 2 and release nothing.`,
		Example: `  dlm release
  dlm release nightly --session 3933610794022698 --token 3652135817330689`,
		Args:              cmdline.OptionalLockName("release"),
		ValidArgsFunction: complete.Lock(g),
		RunE: func(_ *cobra.Command, args []string) error {
			if err := marks.check(); err != nil {
				return err
			}
			v, err := release(g, f, strings.Join(args, ""), to, marks)
			if err != nil {
				return err
			}
			return out.Print(v, func(w io.Writer) {
				text := fmt.Sprintf("released %s (token %d)", human.Printable(v.Lock), v.Token)
				if v.SessionClosed {
					text += fmt.Sprintf(" and closed session %d", v.Session)
				}
				if len(v.Clean) > 0 {
					text += "; marked " + lockview.DescribeSlots(nil, v.Clean) + " as clean"
				}
				if len(v.Disabled) > 0 {
					text += "; disabled " + lockview.DescribeSlots(nil, v.Disabled)
				}
				if to != 0 && v.NextToken != 0 {
					text += fmt.Sprintf("; session %d now holds it (token %d)", to, v.NextToken)
				} else if to != 0 {
					text += fmt.Sprintf("; session %d was not waiting for it or could not be granted it", to)
				}
				output.Line(w, text)
			})
		},
	}
	f.Add(cmd)
	marks.add(cmd)
	out.Add(cmd)
	cmd.Flags().Var(cmdline.ID(&to), "to", "hand the lock to the waiting session with this `id`, ahead of the queue")
	return cmd
}

// release ends a detached hold, or else one of `dlm acquire`.
func release(g *cli.Globals, f *scripthold.Flags, name string, to uint64, marks slotMarks) (ReleaseView, error) {
	if *f == (scripthold.Flags{}) && to == 0 {
		v, err := releaseDetached(name, marks)
		if !errors.Is(err, enclosing.ErrNotDetached) {
			return v, err
		}
	}
	h, err := f.FindAttachable(name)
	if err != nil {
		return ReleaseView{}, err
	}
	return releaseAcquired(g, h, to, marks)
}

func releaseDetached(name string, marks slotMarks) (ReleaseView, error) {
	ctx, stop := exit.UntilSignal()
	defer stop()
	r, err := enclosing.Release(ctx, name, marks.mark(), marks.why)
	v := ReleaseView{Lock: r.Lock, Token: r.Token, Session: r.Session, SessionClosed: true}
	if r.Clean {
		v.Clean = lockview.SlotNames(r.Slots)
	}
	if r.Disabled {
		v.Disabled = lockview.SlotNames(r.Slots)
	}
	return v, err
}

func releaseAcquired(g *cli.Globals, h scripthold.Hold, to uint64, marks slotMarks) (ReleaseView, error) {
	ctx, stop := exit.UntilSignal()
	defer stop()
	v := ReleaseView{Lock: h.Lock, Session: h.Session}
	attached, err := scripthold.Attach(ctx, g, h.Session)
	if err != nil {
		return v, err
	}
	defer attached.Detach()
	s := attached.Session
	l := h.FindIn(s)
	v.Token = h.Token
	if l != nil {
		if err := marks.applyTo(l); err != nil {
			return v, err
		}
	}
	callCtx, cancel := g.WithTimeout(ctx)
	defer cancel()
	if l != nil && to != 0 {
		v.NextToken, err = l.HandOver(callCtx, to)
	} else if l != nil {
		err = l.Unlock(callCtx)
	} else {
		err = h.LossError(ctx, g, s)
	}
	if l != nil && err == nil {
		v.Clean, v.Disabled = marks.result(l)
	}
	othersRevoked := false
	if l == nil || len(s.Locks()) == 0 {
		var failed error
		if othersRevoked, failed = h.Acknowledge(callCtx, s); failed != nil {
			return v, err // the session expires with its TTL
		}
	}
	if errors.Is(err, client.ErrRevoked) {
		err = exit.Errorf(exit.Lost, "%s\nThe revocation is acknowledged, so the next holder can proceed",
			explain.Text(err))
	}
	if len(s.Locks()) == 0 && !othersRevoked {
		closing := s.Close(callCtx)
		v.SessionClosed = closing == nil
		if err == nil && !errors.Is(closing, client.ErrLost) {
			err = closing
		}
	}
	return v, err
}
