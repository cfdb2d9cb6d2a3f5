package pools

import (
	"fmt"
	"io"
	"slices"

	dlmv1 "dlm/api/dlm/v1"
	"dlm/cmd/dlm/internal/cli/stdio"
	"dlm/cmd/dlm/internal/view/lockview"
	"dlm/cmd/dlm/internal/view/output"
	"dlm/cmd/internal/human"
)

// A shortage is a group of waiters for which too few matching slots are in service. They delay no other
// waiter, so these messages advise no revocation.

const shortageAdvice = "No release helps these waiters. Enable their slots when the reasons for disabling them are gone."

func shortageTable(w io.Writer, all []View) {
	if !slices.ContainsFunc(all, func(v View) bool { return len(v.Shortages) > 0 }) {
		return
	}
	output.Line(w)
	output.Line(w, "POOL", "BLOCKED-WAITERS", "EACH-NEEDS", "IN-SERVICE", "DISABLED")
	for _, v := range all {
		name := human.Printable(v.Pool)
		for _, s := range v.Shortages {
			output.Line(w, name, s.Waiters, s.Demand(), s.InService, s.DisabledSlots())
		}
		if n := v.unlistedWaiters(); n > 0 {
			output.Line(w, name, n, "(other selectors)", "-", "-")
		}
	}
	output.Line(w, shortageAdvice)
}

// unlistedWaiters counts the waiters in those shortages that the server has left out of its list.
func (v View) unlistedWaiters() uint64 {
	n := v.ShortWaiters
	for _, s := range v.Shortages {
		n -= s.Waiters
	}
	return n
}

func warnOfShortages(v *View) {
	fmt.Fprintln(stdio.Stderr, "dlm: warning: jobs wait for disabled slots:")
	for _, s := range v.Shortages {
		fmt.Fprintf(stdio.Stderr, "  %s for %s\n", output.Count(int(s.Waiters), "waiter"), s.Cause())
	}
	if n := v.unlistedWaiters(); n > 0 {
		fmt.Fprintf(stdio.Stderr, "  %s with other selectors\n", output.Count(int(n), "waiter"))
	}
}

func viewShortages(shortages []*dlmv1.Shortage) (all []lockview.Shortage) {
	for _, s := range shortages {
		all = append(all, *lockview.OfShortage(s))
	}
	return all
}
