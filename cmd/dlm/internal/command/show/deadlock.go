package show

import (
	"context"
	"errors"
	"fmt"
	"iter"
	"os"

	"dlm/client"
	"dlm/cmd/dlm/internal/cli"
	"dlm/cmd/dlm/internal/cli/stdio"
	"dlm/cmd/dlm/internal/view/output"
	"dlm/internal/deadlock"
)

// deadlockView is the result of dlm locks --deadlock as printed.
type deadlockView struct {
	Deadlock bool              `json:"deadlock"`
	Doubt    string            `json:"doubt,omitempty"`
	EndsIn   float64           `json:"ends_in_seconds,omitempty"`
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

func viewDeadlock(r deadlock.Report) deadlockView {
	v := deadlockView{Deadlock: r.Cycle != nil && r.Doubt == "", Doubt: r.Doubt, Cycle: []blockedWaitView{}}
	v.EndsIn = output.Secs(r.EndsIn)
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
		list := c.Locks
		if readable {
			list = c.ReadableLocks
		}
		report, err := deadlock.Confirm(callCtx, func() (*deadlock.Graph, error) { return readWaits(list(callCtx, "")) })
		if errors.Is(err, client.ErrDenied) && !readable {
			return fmt.Errorf("cannot tell whether there is a deadlock without reading all locks: %w\n"+
				"Add --readable to search those that you may read", err)
		}
		if err == nil && out == "json" {
			err = output.WriteJSON(os.Stdout, viewDeadlock(report), "  ")
		}
		cycle := describeCycle(report.Cycle)
		switch {
		case err != nil:
			return err
		case report.Cycle == nil:
			g.Notef(noDeadlock)
			return nil
		case report.EndsIn > 0:
			fmt.Fprintf(stdio.Stderr, "dlm: possible deadlock: %s\n%sTo break the cycle sooner, run %s\n",
				report.Doubt, cycle, adviseOnCycle(report.Cycle))
			return nil
		case report.Doubt != "":
			fmt.Fprintf(stdio.Stderr, "dlm: cannot tell whether this is a deadlock: %s\n%s", report.Doubt, cycle)
			return nil
		}
		return fmt.Errorf("deadlock:\n%sUnless another thread of a holder releases its lock, break the cycle with %s",
			cycle, adviseOnCycle(report.Cycle))
	})
}

// readWaits builds the wait-for graph of the listed locks. Unlike client.CheckDeadlock, it also includes
// the waits that a timeout or hold limit will end, but only after more than a minute.
func readWaits(locks iter.Seq2[client.LockInfo, error]) (*deadlock.Graph, error) {
	var contended []*deadlock.Lock
	var now uint64
	for l, err := range locks {
		if err != nil {
			return nil, err
		}
		now = l.Stamp
		if len(l.GetWaiters()) > 0 {
			contended = append(contended, deadlock.LockOf(l.LockInfo))
		}
	}
	graph := deadlock.NewGraph(contended)
	graph.IncludeDistantDeadlines(now)
	return graph, nil
}
