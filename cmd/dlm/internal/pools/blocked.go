package pools

import (
	"context"
	"io"
	"slices"

	dlmv1 "dlm/api/dlm/v1"
	"dlm/client"
	"dlm/cmd/dlm/internal/cli"
	"dlm/cmd/dlm/internal/lockview"
	"dlm/cmd/dlm/internal/output"
	"dlm/cmd/internal/human"
)

// maxExplainedPools bounds the reads that a list of pools adds.
const maxExplainedPools = 20

// explainQueues says why the next waiters of the first pools wait. The list is useful without that, so
// it just stops if the server is slow or refuses.
func explainQueues(ctx context.Context, c *client.Client, all []View) {
	ctx, cancel := cli.WithDetailTimeout(ctx)
	defer cancel()
	reads := 0
	for i := range all {
		v := &all[i]
		if v.Waiters == 0 || reads == maxExplainedPools {
			continue
		}
		reads++
		first := &dlmv1.Browse_Locks{Locks: &dlmv1.ListLocks{Prefix: v.Pool, Limit: 1}}
		op := &dlmv1.Browse{View: first, Parties: 1, Explain: true}
		a, err := c.Query(ctx, "explain a pool's queue", &dlmv1.Read{Op: &dlmv1.Read_Browse{Browse: op}})
		if err != nil {
			return
		}
		if locks := a.GetLocks(); len(locks) > 0 && locks[0].GetLock() == v.Pool {
			v.NextWaiter = explainedNext(client.LockInfo{LockInfo: locks[0], Stamp: a.GetStamp()})
		}
	}
}

// explainedNext returns a lock's next waiter, or nil if the server has not explained it.
func explainedNext(l client.LockInfo) *lockview.Party {
	waiters := lockview.Of(l).Waiters
	next := max(0, slices.IndexFunc(waiters, func(p lockview.Party) bool { return p.Replaces != 0 }))
	if len(waiters) == 0 || waiters[next].BlockedBy == nil {
		return nil
	}
	return &waiters[next]
}

func blockedTable(w io.Writer, all []View) {
	if !slices.ContainsFunc(all, func(v View) bool { return v.NextWaiter != nil }) {
		return
	}
	output.Line(w)
	output.Line(w, "POOL", "NEXT-WAITER", "BLOCKED-BY")
	for _, v := range all {
		name := human.Printable(v.Pool)
		if v.NextWaiter == nil {
			if v.Waiters > 0 {
				output.Line(w, name, "-", "(not read: see 'dlm pools NAME')")
			}
			continue
		}
		who := v.NextWaiter.Who()
		for _, cause := range v.NextWaiter.BlockedBy.Causes(v.Pool) {
			output.Line(w, name, who, cause)
			name, who = "", ""
		}
	}
}
