package acquiring

import (
	"fmt"
	"strings"
	"time"

	"dlm/cmd/dlm/internal/view/lockview"
	"dlm/cmd/dlm/internal/view/output"
)

// spanFormat prints the durations in a message.
type spanFormat func(time.Duration) string

// withoutSpans makes messages equal that differ only because time has passed.
func withoutSpans(time.Duration) string { return "" }

// waitReason says why the acquire is waiting, to follow the lock's name. The blocker comes first,
// because a terminal truncates the line.
func (o obstacle) waitReason(span spanFormat) string {
	var cause string
	notes := o.notes(span)
	switch {
	case o.behindNext():
		cause = "behind " + o.describeNext(span)
	case len(o.holders) > 0:
		cause = heldBy(o.blocker(), len(o.holders)-1, span)
	case len(notes) > 0:
		return " (" + strings.Join(notes, "; ") + ")"
	default:
		return ""
	}
	return ": " + strings.Join(append([]string{cause}, notes...), "; ")
}

// blocker returns the party that waitReason names first. It is zero if nobody is in the way.
func (o obstacle) blocker() lockview.Party {
	switch {
	case o.behindNext():
		return lockview.OfWaiter(o.next, o.lock.Stamp)
	case len(o.holders) > 0:
		return lockview.OfHolder(o.holders[0], o.lock.Stamp)
	}
	return lockview.Party{}
}

func (o obstacle) notes(span spanFormat) (notes []string) {
	switch supply := o.supply(); {
	case o.missingSlots > 0 && !lockview.PoolOf(o.lock).Paused():
		notes = append(notes, lockview.NeedsSlots(o.missingSlots))
		if o.own.GetSelector() != "" {
			notes = append(notes, supply)
		}
	case supply != "":
		notes = append(notes, supply)
	}
	notes = append(notes, o.disabledNote()...)
	if delay := o.delay(); delay > 0 {
		notes = append(notes, "a lock-delay ends in "+span(delay))
	}
	if o.ahead > 0 {
		notes = append(notes, fmt.Sprintf("%d ahead in the queue", o.ahead))
	}
	return notes
}

// disabledNote says which of the slots that the acquire lacks are disabled and why, if that is known.
func (o obstacle) disabledNote() []string {
	reasons := o.lock.GetPool().GetDisabledReasons()
	switch {
	case o.shortage != nil:
		return []string{"disabled: " + o.shortage.DisabledFor()}
	case o.missingSlots > 0 && len(reasons) > 0:
		return []string{"disabled " + lockview.ForReasons(reasons)}
	}
	return nil
}

// supply says what a pool can offer, if the acquire is for slots of one.
func (o obstacle) supply() string {
	if o.own.GetWeight() == 0 {
		return ""
	}
	if o.own.GetSelector() != "" {
		return o.matchingSupply()
	}
	return lockview.PoolSupply(lockview.PoolOf(o.lock), o.own.GetSlotsBelow())
}

func (o obstacle) delay() time.Duration {
	return output.Between(o.lock.Stamp, o.lock.GetDelayedUntil())
}

// describeNext names the next waiter, and what it waits for in turn.
func (o obstacle) describeNext(span spanFormat) string {
	next := o.blocker()
	var clauses []string
	if need := next.Need(missingSlots(o.lock, o.next)); need != "" {
		clauses = append(clauses, need)
	}
	if o.beyond != nil {
		clauses = append(clauses, fmt.Sprintf("waits for %q, %s", o.beyond.GetLock(), o.causeBeyond(span)))
	}
	if len(clauses) == 0 {
		return next.Who()
	}
	return next.Who() + ", which " + strings.Join(clauses, " and ")
}

// causeBeyond follows the name of the lock that the next waiter waits for.
func (o obstacle) causeBeyond(span spanFormat) string {
	switch holders := o.beyond.GetHolders(); {
	case o.beyond.GetMissingSlots()+o.beyond.GetMissingSlotsAhead() > 0:
		return "where too few slots are in service"
	case len(holders) > 0:
		others := len(holders) - 1 + int(o.beyond.GetUnlistedHolders())
		return heldBy(lockview.OfHolder(holders[0], o.lock.Stamp), others, span)
	}
	return "whose lock-delay ends in " + span(output.Between(o.lock.Stamp, o.beyond.GetDelayedUntil()))
}

// heldBy names a holder, and counts the others.
func heldBy(h lockview.Party, others int, span spanFormat) string {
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
	if others > 0 {
		text += ", with " + output.Count(others, "other holder")
	}
	return text
}
