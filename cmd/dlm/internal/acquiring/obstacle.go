package acquiring

import (
	"fmt"
	"slices"
	"strings"

	dlmv1 "dlm/api/dlm/v1"
	"dlm/client"
	"dlm/cmd/dlm/internal/lockview"
	"dlm/cmd/dlm/internal/output"
	"dlm/cmd/internal/human"
)

// explainedWait returns the session's waiter, and its obstacle at this lock if it has one. The waiter
// is nil if the server is too old to explain it, or if it is not queued, as on a full disk.
func explainedWait(l client.LockInfo, session uint64) (*dlmv1.Waiter, *dlmv1.Obstacle) {
	at := slices.IndexFunc(l.GetWaiters(), func(w *dlmv1.Waiter) bool { return w.GetSession() == session })
	if at < 0 {
		return nil, nil
	}
	w := l.GetWaiters()[at]
	why := l.ExplanationOf(w)
	if why == nil {
		return nil, nil
	}
	if all := why.GetObstacles(); len(all) > 0 && all[0].GetLock() == l.GetLock() {
		return w, all[0]
	}
	return w, nil
}

// obstacleReason is waitReason for a wait that the server has explained.
func obstacleReason(l client.LockInfo, w *dlmv1.Waiter, o *dlmv1.Obstacle) (text string) {
	if o.GetBehind() != nil {
		text = fmt.Sprintf(", %d ahead in the queue", countAhead(l, w))
	}
	if notes := obstacleNotes(l, w, o); len(notes) > 0 {
		text += " (" + strings.Join(notes, "; ") + ")"
	}
	holders := o.GetHolders()
	switch {
	case o.GetOnlyBehind() || o.GetMissingSlotsAhead() > 0:
		return text + ", behind " + lockview.NextWaiter(o, l.Stamp)
	case len(holders) == 0:
		return text
	}
	first := holders[0]
	same := func(h *dlmv1.Holder) bool { return h.GetToken() == first.GetToken() }
	if at := slices.IndexFunc(l.GetHolders(), same); at >= 0 {
		first = l.GetHolders()[at] // this one has its value
	}
	return text + heldBy(lockview.OfHolder(first, l.Stamp), len(holders)-1+int(o.GetUnlistedHolders()))
}

// countAhead counts the waiters that are served before one that is not an upgrade.
func countAhead(l client.LockInfo, of *dlmv1.Waiter) (n int) {
	for _, w := range l.GetWaiters() {
		if w.GetPlace() < of.GetPlace() || w.GetReplaces() != 0 {
			n++
		}
	}
	return n
}

func obstacleNotes(l client.LockInfo, w *dlmv1.Waiter, o *dlmv1.Obstacle) (notes []string) {
	pool := lockview.PoolOf(l)
	switch supply := lockview.PoolSupply(pool, w.GetSlotsBelow()); {
	case o.GetMissingSlots() > 0 && !pool.Paused():
		notes = append(notes, lockview.NeedsSlots(o.GetMissingSlots()))
	case w.GetWeight() > 0 && supply != "":
		notes = append(notes, supply)
	}
	if delay := output.Between(l.Stamp, o.GetDelayedUntil()); delay > 0 {
		notes = append(notes, "a lock-delay ends in "+human.Span(delay))
	}
	return notes
}
