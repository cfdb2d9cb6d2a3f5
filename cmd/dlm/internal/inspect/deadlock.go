package inspect

import (
	"context"
	"errors"
	"fmt"
	"os"

	"dlm/client"
	"dlm/cmd/dlm/internal/cli"
	"dlm/cmd/dlm/internal/cmdline"
	"dlm/cmd/dlm/internal/output"
	"dlm/cmd/dlm/internal/stdio"
	"dlm/cmd/internal/human"
)

// deadlockView is the result of dlm locks --deadlock as printed.
type deadlockView struct {
	Deadlock bool              `json:"deadlock"`
	Doubt    string            `json:"doubt,omitempty"`
	Cycle    []blockedWaitView `json:"cycle"`
}

type blockedWaitView struct {
	Session      uint64 `json:"session"`
	Label        string `json:"label,omitempty"`
	Lock         string `json:"lock"`
	BlockedBy    uint64 `json:"blocked_by"`
	BlockerLabel string `json:"blocker_label,omitempty"`
	BlockerToken uint64 `json:"blocker_token,omitempty"`
}

func viewDeadlock(r client.DeadlockReport) deadlockView {
	v := deadlockView{Deadlock: r.Cycle != nil && r.Doubt == "", Doubt: r.Doubt, Cycle: []blockedWaitView{}}
	for _, s := range r.Cycle {
		v.Cycle = append(v.Cycle, blockedWaitView(s))
	}
	return v
}

// checkDeadlock runs `dlm locks --deadlock`. A deadlock is reported as an error.
func checkDeadlock(g *cli.Globals, out output.Format, readable bool) error {
	return g.WithClient(func(ctx context.Context, c *client.Client) error {
		callCtx, cancelTimeout := g.WithExplicitTimeout(ctx)
		defer cancelTimeout()
		check := c.CheckDeadlock
		if readable {
			check = c.CheckReadableDeadlock
		}
		report, err := check(callCtx)
		if errors.Is(err, client.ErrDenied) && !readable {
			return fmt.Errorf("cannot tell whether there is a deadlock without reading all locks: %w; "+
				"add --readable to search those that you may read", err)
		}
		if err == nil && out == "json" {
			err = output.WriteJSON(os.Stdout, viewDeadlock(report), "  ")
		}
		cycle := human.Plain(report.Cycle.String())
		switch {
		case err != nil || report.Cycle == nil:
			return err
		case report.Doubt != "":
			fmt.Fprintf(stdio.Stderr, "dlm: cannot tell whether this is a deadlock: %s\n%s", report.Doubt, cycle)
			return nil
		}
		return fmt.Errorf("deadlock:\n%sUnless another thread of a holder releases its lock, break the cycle with '%s'",
			cycle, human.Plain(revocationFor(report.Cycle)))
	})
}

// revocationFor returns a command that breaks a cycle. The holder of a revoked lock can release it at
// once, whereas a revoked session may block its locks until it expires.
func revocationFor(cycle client.Deadlock) string {
	for _, s := range cycle {
		if s.BlockerToken == 0 {
			continue
		}
		if s.Lock[0] == '-' {
			return fmt.Sprintf("dlm revoke --token %d -- %s", s.BlockerToken, cmdline.ShellQuote(s.Lock))
		}
		return fmt.Sprintf("dlm revoke %s --token %d", cmdline.ShellQuote(s.Lock), s.BlockerToken)
	}
	return fmt.Sprintf("dlm revoke --session %d", cycle[0].BlockedBy)
}
