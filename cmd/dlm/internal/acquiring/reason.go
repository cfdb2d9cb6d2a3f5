package acquiring

import (
	"fmt"
	"strings"
	"time"

	dlmv1 "dlm/api/dlm/v1"
	"dlm/cmd/dlm/internal/lockview"
	"dlm/cmd/dlm/internal/output"
)

// spanFormat prints the durations in a message.
type spanFormat func(time.Duration) string

// withoutSpans makes messages equal that differ only because time has passed.
func withoutSpans(time.Duration) string { return "" }

// waitReason says why the acquire is waiting, to follow the lock's name. The holder's name comes last,
// because it may be long and a terminal truncates the line.
func (o obstacle) waitReason(span spanFormat) (text string) {
	if o.ahead > 0 {
		text = fmt.Sprintf(", %d ahead in the queue", o.ahead)
	}
	if notes := o.notes(span); len(notes) > 0 {
		text += " (" + strings.Join(notes, "; ") + ")"
	}
	switch {
	case o.behindNext():
		text += ", behind " + o.describeNext(span)
	case len(o.holders) > 0:
		text += heldBy(lockview.OfHolder(o.holders[0], o.lock.Stamp), len(o.holders)-1, span)
	}
	return text
}

func (o obstacle) notes(span spanFormat) (notes []string) {
	switch supply := o.supply(); {
	case o.missingSlots > 0 && !lockview.PoolOf(o.lock).Paused():
		notes = append(notes, lockview.NeedsSlots(o.missingSlots))
	case supply != "":
		notes = append(notes, supply)
	}
	if delay := o.delay(); delay > 0 {
		notes = append(notes, "a lock-delay ends in "+span(delay))
	}
	return notes
}

// supply says what a pool can offer, if the acquire is for slots of one.
func (o obstacle) supply() string {
	if o.own.GetWeight() == 0 {
		return ""
	}
	return lockview.PoolSupply(lockview.PoolOf(o.lock), o.own.GetSlotsBelow())
}

func (o obstacle) delay() time.Duration {
	return output.Between(o.lock.Stamp, o.lock.GetDelayedUntil())
}

// describeNext names the next waiter, and what it waits for in turn.
func (o obstacle) describeNext(span spanFormat) string {
	behind := &dlmv1.Obstacle{Behind: o.next, MissingSlotsAhead: missingSlots(o.lock, o.next)}
	text := lockview.NextWaiter(behind, o.lock.Stamp)
	if o.beyond == nil {
		return text
	}
	text += fmt.Sprintf("; that waits on %q", o.beyond.GetLock())
	switch holders := o.beyond.GetHolders(); {
	case o.beyond.GetMissingSlots()+o.beyond.GetMissingSlotsAhead() > 0:
		return text + ": too few slots are in service"
	case len(holders) > 0:
		others := len(holders) - 1 + int(o.beyond.GetUnlistedHolders())
		return text + heldBy(lockview.OfHolder(holders[0], o.lock.Stamp), others, span)
	}
	return text + ": a lock-delay ends in " + span(output.Between(o.lock.Stamp, o.beyond.GetDelayedUntil()))
}

// heldBy ends a wait's reason with a holder, and the number of others.
func heldBy(h lockview.Party, others int, span spanFormat) (text string) {
	state := "held"
	if h.Revoked {
		state = "revoked, held"
	}
	if h.Kept {
		text += fmt.Sprintf(": %s, and kept for another %s by ", h.State(), span(h.Left))
	} else {
		text += fmt.Sprintf(": %s for %s (lease expires in %s) by ", state, span(h.Age), span(h.Left))
	}
	if others > 0 {
		text += output.Count(others, "other") + " and "
	}
	return text + h.Who()
}
