package acquiring

import (
	"fmt"
	"slices"
	"strings"
	"time"

	dlmv1 "dlm/api/dlm/v1"
	"dlm/client"
	"dlm/cmd/dlm/internal/view/lockview"
	"dlm/cmd/dlm/internal/view/output"
)

// obstacle is the first obstacle in the server's explanation of a wait. This file only puts it into words.
type obstacle struct {
	*dlmv1.Obstacle // nil if the server has named none

	listing client.LockInfo // the response that had the explanation; with --and, it may describe another lock
	own     *dlmv1.Waiter   // this command's acquire, as a waiter in listing
}

// obstacleIn returns the obstacle of a session's acquire, from the result of ExplainLock.
func obstacleIn(l client.LockInfo, session uint64) obstacle {
	for _, w := range l.GetWaiters() {
		if all := l.ExplanationOf(w).GetObstacles(); w.GetSession() == session && len(all) > 0 {
			return obstacle{Obstacle: all[0], listing: l, own: w}
		}
	}
	return obstacle{}
}

// isListed reports whether o.listing describes the lock that the obstacle is on.
func (o obstacle) isListed() bool { return o.GetLock() == o.listing.GetLock() }

// spanFormat prints the durations in a message.
type spanFormat func(time.Duration) string

// withoutSpans omits durations, so that two messages compare equal if they differ only in elapsed time.
func withoutSpans(time.Duration) string { return "" }

// waitReason says why the acquire is waiting, to follow the lock's name. The blocker comes first,
// because a terminal truncates the line.
func (o obstacle) waitReason(span spanFormat) string {
	var cause string
	notes := o.notes(span)
	switch {
	case o.behindNext():
		cause = "behind " + o.describeNext(span)
	case len(o.GetHolders()) > 0:
		cause = o.heldBy(span)
	case len(notes) > 0:
		return " (" + strings.Join(notes, "; ") + ")"
	default:
		return ""
	}
	return ": " + strings.Join(append([]string{cause}, notes...), "; ")
}

// behindNext reports whether the message should name the waiter at the front of the queue as the
// blocker, rather than a holder.
func (o obstacle) behindNext() bool {
	if o.GetBehind() == nil {
		return false
	}
	return o.GetOnlyBehind() || o.GetMissingSlotsAhead() > 0 || len(o.GetHolders()) == 0
}

// blocker returns the party that waitReason names first. It is zero if nobody is in the way.
func (o obstacle) blocker() lockview.Party {
	switch {
	case o.behindNext():
		return lockview.OfWaiter(o.GetBehind(), o.listing.Stamp)
	case len(o.GetHolders()) > 0:
		return o.oldestHolder()
	}
	return lockview.Party{}
}

// oldestHolder returns the oldest holder that is in the way. It prefers that hold's entry in o.listing,
// because an obstacle omits the hold's value and slots.
func (o obstacle) oldestHolder() lockview.Party {
	h, listed := o.GetHolders()[0], o.listing.GetHolders()
	isSame := func(other *dlmv1.Holder) bool { return other.GetToken() == h.GetToken() }
	if at := slices.IndexFunc(listed, isSame); at >= 0 && o.isListed() {
		h = listed[at]
	}
	return lockview.OfHolder(h, o.listing.Stamp)
}

func (o obstacle) notes(span spanFormat) (notes []string) {
	if o.GetMissingSlots() > 0 {
		notes = append(notes, lockview.NeedsSlots(o.GetMissingSlots()))
	}
	if supply := o.supply(); supply != "" {
		notes = append(notes, supply)
	}
	if shortage := lockview.OfShortage(o.GetShortage()); shortage != nil {
		notes = append(notes, "disabled: "+shortage.DisabledFor())
	}
	if reasons := o.GetDisabledReasons(); len(reasons) > 0 {
		notes = append(notes, "disabled "+lockview.ForReasons(reasons, o.GetMoreReasons()))
	}
	if delay := output.Between(o.listing.Stamp, o.GetDelayedUntil()); delay > 0 {
		notes = append(notes, "a lock-delay ends in "+span(delay))
	}
	if o.GetBehind() != nil && o.isListed() {
		notes = append(notes, fmt.Sprintf("%d ahead in the queue", o.waitersAhead()))
	}
	return notes
}

// supply says what a pool can offer, if the acquire is for slots without a selector.
func (o obstacle) supply() string {
	if !o.isListed() || o.own.GetWeight() == 0 || o.own.GetSelector() != "" {
		return ""
	}
	return lockview.PoolSupply(lockview.PoolOf(o.listing), o.own.GetSlotsBelow())
}

// waitersAhead counts the waiters that are queued before this acquire. A waiter that upgrades a shared
// hold always counts, because it goes first.
func (o obstacle) waitersAhead() (n int) {
	for _, w := range o.listing.GetWaiters() {
		if w.GetPlace() < o.own.GetPlace() || w.GetReplaces() != 0 {
			n++
		}
	}
	return n
}

// describeNext names the next waiter, and the holder that it waits for.
func (o obstacle) describeNext(span spanFormat) string {
	next := o.blocker()
	text := next.Who()
	if need := next.Need(o.GetMissingSlotsAhead()); need != "" {
		text += ", which " + need
	}
	if len(o.GetHolders()) > 0 {
		text += "; " + o.heldBy(span)
	}
	return text
}

// heldBy names the oldest holder, and counts the others.
func (o obstacle) heldBy(span spanFormat) string {
	h := o.oldestHolder()
	text := fmt.Sprintf("held by %s for %s (lease expires in %s)", h.Who(), span(h.Age), span(h.Left))
	switch {
	case h.Kept:
		text = fmt.Sprintf("last held by %s (%s), and kept for another %s", h.Who(), h.State(), span(h.Left))
	case h.Revoked:
		text = "revoked, " + text
	}
	if len(h.SlotNames) > 0 {
		text += ", on " + lockview.DescribeSlots(h.Slots, h.SlotNames)
	}
	if others := len(o.GetHolders()) - 1 + int(o.GetUnlistedHolders()); others > 0 {
		text += ", with " + output.Count(others, "other holder")
	}
	return text
}
