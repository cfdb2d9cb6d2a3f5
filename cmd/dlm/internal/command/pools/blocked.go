package pools

import (
	"context"
	"fmt"
	"io"
	"slices"

	dlmv1 "dlm/api/dlm/v1"
	"dlm/client"
	"dlm/cmd/dlm/internal/cli"
	"dlm/cmd/dlm/internal/cli/stdio"
	"dlm/cmd/dlm/internal/view/lockview"
	"dlm/cmd/dlm/internal/view/output"
	"dlm/cmd/internal/human"
)

// maxExplainedPools is the number of pools in a list for which explainQueues makes an extra read.
const maxExplainedPools = 20

// explainQueues adds to the pools in all why their next waiter waits, and how long their lock-delay
// lasts. The list is useful without that, so explainQueues just stops if the server is slow or refuses.
func explainQueues(ctx context.Context, c *client.Client, all []View) {
	ctx, cancel := cli.WithDetailTimeout(ctx)
	defer cancel()
	reads := 0
	for i := range all {
		v := &all[i]
		if (v.Waiters == 0 && !v.Delayed) || reads == maxExplainedPools {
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
			v.explain(client.LockInfo{LockInfo: locks[0], Stamp: a.GetStamp()})
		}
	}
}

// explain adds the next waiter and the remaining lock-delay, which only a read of the pool's lock shows.
func (v *View) explain(l client.LockInfo) {
	v.NextWaiter = explainedNext(l)
	v.delay = output.Between(l.Stamp, l.GetDelayedUntil())
	v.Delayed, v.DelaySecs = v.delay > 0, output.Secs(v.delay)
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

func delayTable(w io.Writer, all []View) {
	if !slices.ContainsFunc(all, func(v View) bool { return v.Delayed }) {
		return
	}
	output.Line(w)
	output.Line(w, "POOL", "GRANTS-NOTHING-UNTIL")
	for _, v := range all {
		switch {
		case v.delay > 0:
			output.Line(w, human.Printable(v.Pool), "its lock-delay ends, in "+human.Span(v.delay))
		case v.Delayed:
			output.Line(w, human.Printable(v.Pool), "its lock-delay ends")
		}
	}
}

// warnIfBlocked warns if the pool's waiters need more slots than are in service, so that no release can
// help them, and says what to do. v may be nil.
func warnIfBlocked(ctx context.Context, c *client.Client, v *View) {
	switch {
	case v == nil:
		return
	case len(v.Shortages) > 0:
		warnOfShortages(v)
		return
	case v.State != lockview.PoolBlocked:
		return
	}
	explained := []View{*v}
	explainQueues(ctx, c, explained)
	who, session := "see 'dlm locks'", "ID"
	if next := explained[0].NextWaiter; next != nil {
		who, session = next.Who(), fmt.Sprint(next.Session)
	}
	fmt.Fprintf(stdio.Stderr, "dlm: warning: the pool is blocked: no job can pass its next waiter, which %s: %s\n"+
		"Enable more slots, stop that job, or reject it by giving a disabled slot one more reason.\n"+
		"With the permission to revoke all locks, 'dlm revoke --session %s' ends its waits and holds. "+
		"First check that 'dlm pools' still shows it waiting.\n",
		lockview.NeedsSlots(v.MissingSlots), who, session)
}
