package acquiring

import (
	"cmp"
	"context"
	"fmt"
	"math"
	"strings"
	"time"

	"dlm/client"
	"dlm/cmd/dlm/internal/cli"
	"dlm/cmd/dlm/internal/cli/giveup"
	"dlm/cmd/dlm/internal/view/lockview"
	"dlm/cmd/dlm/internal/view/output"
	"dlm/cmd/internal/human"
)

// WhyRefused returns a line to append to the error of a try or a timed-out wait that started at began.
// The line is "" if the locks cannot be read in time. answered reports whether any could be read.
// timedOut means that dlm has given up by its own clock, so the server gets little time.
func (r Request) WhyRefused(
	ctx context.Context, g *cli.Globals, c *client.Client, began time.Time, timedOut bool,
) (line string, answered bool) {
	timeout := cmp.Or(g.Connect, math.MaxInt64)
	if timedOut {
		timeout = min(timeout, giveup.OnServer(time.Second))
	}
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	o, err := r.findObstacle(ctx, c, min(time.Since(began), r.Flags.Wait))
	if err != nil {
		return "", o.lock.LockInfo != nil
	}
	return "\n" + capitalize(r.describeRefusal(o)), true
}

// describeRefusal says in a sentence why the acquire did not get its locks.
func (r Request) describeRefusal(o obstacle) string {
	several := len(r.Names) > 1
	inUse := len(o.lock.GetHolders())+len(o.lock.GetWaiters()) > 0
	switch {
	case o.exists() && several:
		return fmt.Sprintf("lock %q: %s", o.lock.GetLock(), o.refusal())
	case o.exists():
		return o.refusal()
	case several || inUse:
		return "whatever was in the way has gone since"
	}
	return "it is free now"
}

func (o obstacle) refusal() string {
	return strings.Join(append([]string{o.refusalState()}, o.disabledNote()...), "; ")
}

func (o obstacle) refusalState() string {
	if o.missingSlots > 0 && lockview.PoolOf(o.lock).Paused() {
		return "the pool is paused: no slot is in service"
	}
	text := o.refusalCause()
	if n := len(o.lock.GetWaiters()); n > 0 {
		text += "; " + output.Count(n, "waiter")
	}
	if supply := o.supply(); supply != "" {
		text += "; " + supply
	}
	return text
}

func (o obstacle) refusalCause() string {
	switch {
	case o.missingSlots > 0:
		return "the request " + lockview.NeedsSlots(o.missingSlots)
	case o.lock.GetDelayedUntil() != 0 && len(o.holders) == 0:
		return "a holder lost it, and the lock-delay ends in " + human.Span(o.delay())
	case o.behindNext() && o.lock.GetPool().GetNamed():
		return "an older waiter claims a slot that it needs: " + o.describeNext(human.Span)
	case o.behindNext():
		return "next in the queue is " + o.describeNext(human.Span)
	}
	holder := lockview.OfHolder(o.holders[0], o.lock.Stamp)
	text := describeHolder(holder)
	if len(holder.SlotNames) > 0 {
		text += ", on " + lockview.DescribeSlots(holder.Slots, holder.SlotNames)
	}
	if n := o.earlierHolders() - 1; n > 0 {
		if len(holder.SlotNames) > 0 { // "and 1 more" would seem to count slots
			return text + ", with " + output.Count(n, "other holder")
		}
		text += fmt.Sprintf(" and %d more", n)
	}
	return text
}

// earlierHolders counts the holds from before the acquire. Later ones may have waited behind it.
func (o obstacle) earlierHolders() (n int) {
	for _, h := range o.holders {
		if h.GetGranted() <= o.own.GetSince() {
			n++
		}
	}
	return n
}

func describeHolder(h lockview.Party) string {
	switch {
	case h.Kept:
		return fmt.Sprintf("it is kept for another %s, the rest of the minimum hold time of %s (%s)",
			human.Span(h.Left), h.Who(), h.State())
	case h.Revoked:
		return fmt.Sprintf("it was revoked from %s, which has not acknowledged yet (at most %s more)",
			h.Who(), human.Span(h.Left))
	}
	return fmt.Sprintf("it is held by %s for %s (lease expires in %s, token %d)",
		h.Who(), human.Span(h.Age), human.Span(h.Left), h.Token)
}
