package lockview

import (
	"fmt"
	"io"
	"slices"
	"time"

	dlmv1 "dlm/api/dlm/v1"
	"dlm/client"
	"dlm/cmd/dlm/internal/view/output"
	"dlm/cmd/internal/human"
)

// Explanation is the server's answer to why an acquire waits. This file only puts it into words.
type Explanation struct {
	Obstacles []obstacle `json:"obstacles" doc:"one for each lock of the acquire that it cannot have now"`
	Hidden    bool       `json:"hidden,omitempty" doc:"true if the acquire also needs locks that you may not read"`
	Truncated bool       `json:"truncated,omitempty" doc:"true if there may be more obstacles than the server lists"`
}

// obstacle is what blocks a waiter on one lock. Its JSON has only the sessions and tokens of the
// blockers. Whole holders and waiters would be false matches for scripts that search the output with
// grep.
type obstacle struct {
	Lock              string   `json:"lock_name" doc:"lock name"`
	BehindSession     uint64   `json:"behind_session,omitempty" doc:"session of the lock's next waiter, if that is another one; in a named pool, of the oldest that claims a needed slot"`
	OnlyBehind        bool     `json:"only_behind,omitempty" doc:"true if the waiter could have the lock if it were next"`
	Holds             []uint64 `json:"holds" doc:"tokens of the three oldest holds in the way of either waiter"`
	UnlistedHolders   uint64   `json:"unlisted_holders,omitempty" doc:"number of further holds in the way"`
	DelaySecs         float64  `json:"delay_seconds,omitempty" doc:"remaining lock-delay"`
	MissingSlots      uint64   `json:"missing_slots,omitempty" doc:"slots that the waiter needs beyond those in service for it"`
	MissingSlotsAhead uint64   `json:"missing_slots_ahead,omitempty" doc:"the same for the next waiter"`

	Shortage *Shortage `json:"shortage,omitempty" doc:"in a named pool, with missing_slots: the slots that the waiter lacks"`

	DisabledReasons []string `json:"disabled_reasons,omitempty" doc:"in a pool without names, with missing_slots: up to 3 different reasons of the disabled slots"`
	MoreReasons     bool     `json:"more_reasons,omitempty" doc:"true if there are further reasons"`

	behind  *Party
	holders []Party
	delay   time.Duration
	named   bool // the lock is known to be a named pool
}

// viewExplanation returns nil for a wait that the server has not explained.
func viewExplanation(why *dlmv1.WaitExplanation, l client.LockInfo) *Explanation {
	if why == nil {
		return nil
	}
	e := &Explanation{Obstacles: []obstacle{}, Hidden: why.GetHidden(), Truncated: why.GetTruncated()}
	for _, o := range why.GetObstacles() {
		v := viewObstacle(o, l.Stamp)
		v.named = len(o.GetBehind().GetMatches()) > 0 || (v.Lock == l.GetLock() && l.GetPool().GetNamed())
		e.Obstacles = append(e.Obstacles, v)
	}
	return e
}

func viewObstacle(o *dlmv1.Obstacle, stamp uint64) obstacle {
	v := obstacle{
		Lock: o.GetLock(), Holds: []uint64{}, UnlistedHolders: o.GetUnlistedHolders(),
		BehindSession: o.GetBehind().GetSession(), OnlyBehind: o.GetOnlyBehind(),
		MissingSlots: o.GetMissingSlots(), MissingSlotsAhead: o.GetMissingSlotsAhead(),
		delay: output.Between(stamp, o.GetDelayedUntil()), Shortage: OfShortage(o.GetShortage()),
		DisabledReasons: o.GetDisabledReasons(), MoreReasons: o.GetMoreReasons(),
	}
	v.DelaySecs = output.Secs(v.delay)
	if o.GetBehind() != nil {
		v.behind = new(OfWaiter(o.GetBehind(), stamp))
	}
	for _, h := range o.GetHolders() {
		v.Holds = append(v.Holds, h.GetToken())
		v.holders = append(v.holders, OfHolder(h, stamp))
	}
	return v
}

// Causes returns one text for each cause, to follow "blocked by". lock is the lock whose waiter is
// explained.
func (e *Explanation) Causes(lock string) (causes []string) {
	if e == nil {
		return []string{"(further back than the server explains)"}
	}
	for _, o := range e.Obstacles {
		for _, cause := range o.causes() {
			if o.Lock != lock {
				cause = fmt.Sprintf("lock %q: %s", o.Lock, cause)
			}
			causes = append(causes, cause)
		}
	}
	if e.Hidden {
		causes = append(causes, "(incomplete: it also needs a lock that you may not read)")
	}
	if e.Truncated {
		causes = append(causes, "(incomplete: there may be more than the server lists)")
	}
	return causes
}

func (o obstacle) causes() (causes []string) {
	switch {
	case o.Shortage != nil:
		causes = append(causes, "slots out of service: it needs "+o.Shortage.Cause())
	case len(o.DisabledReasons) > 0:
		reasons := ForReasons(o.DisabledReasons, o.MoreReasons)
		causes = append(causes, "slots out of service: it "+NeedsSlots(o.MissingSlots)+"; disabled "+reasons)
	case o.MissingSlots > 0:
		causes = append(causes, "slots out of service: it "+NeedsSlots(o.MissingSlots))
	}
	if o.behind != nil {
		causes = append(causes, o.nextWaiter())
	}
	if o.OnlyBehind { // the holds belong to the next waiter's own causes
		return causes
	}
	if o.delay > 0 {
		causes = append(causes, "a lock-delay, for another "+human.Span(o.delay))
	}
	for _, h := range o.holders {
		causes = append(causes, h.asCause())
	}
	if o.UnlistedHolders > 0 {
		causes = append(causes, output.Count(int(o.UnlistedHolders), "more hold"))
	}
	return causes
}

// NeedsSlots says how many more slots a waiter needs in service, as in "needs 2 more slots in service".
func NeedsSlots(missing uint64) string {
	return "needs " + output.Count(int(missing), "more slot") + " in service"
}

// Need says what is special about a waiter's request, to follow "which". It is "" for a plain request.
func (p Party) Need(missingSlots uint64) string {
	switch {
	case missingSlots > 0:
		return NeedsSlots(missingSlots)
	case p.Together > 0:
		return fmt.Sprintf("needs %d locks at once", p.Together)
	case p.Replaces != 0:
		return "upgrades its hold"
	case p.Selector != "":
		return fmt.Sprintf("needs %s with %s", output.Count(int(p.Weight), "slot"), human.Printable(p.Selector))
	case p.Weight > 1:
		return fmt.Sprintf("needs %d slots", p.Weight)
	}
	return ""
}

func (o obstacle) nextWaiter() string {
	text := "the next waiter"
	if o.named {
		text = "the claim of an older waiter"
	}
	if need := o.behind.Need(o.MissingSlotsAhead); need != "" {
		text += ", which " + need
	}
	return text + ": " + o.behind.Who()
}

func (p Party) asCause() string {
	switch {
	case p.Revoked:
		const format = "the unacknowledged revocation of hold %d, for at most %s: %s"
		return fmt.Sprintf(format, p.Token, human.Span(p.Left), p.Who())
	case p.Kept:
		return fmt.Sprintf("the minimum hold time of hold %d, for another %s: %s", p.Token, human.Span(p.Left), p.Who())
	}
	return fmt.Sprintf("hold %d: %s", p.Token, p.Who())
}

// CausesTable writes why a lock's waiters wait, if the server has said so, to follow another table.
// Consecutive waiters with the same causes share their lines.
func CausesTable(w io.Writer, l Lock) {
	if !slices.ContainsFunc(l.Waiters, func(p Party) bool { return p.BlockedBy != nil }) {
		return
	}
	output.Line(w)
	output.Line(w, "SESSION", "BLOCKED-BY")
	for rest := l.Waiters; len(rest) > 0; {
		causes, n := rest[0].BlockedBy.Causes(l.Lock), 1
		for n < len(rest) && slices.Equal(rest[n].BlockedBy.Causes(l.Lock), causes) {
			n++
		}
		sessions := fmt.Sprint(rest[0].Session)
		if n > 1 {
			sessions += fmt.Sprintf(" and %d behind it", n-1)
		}
		for _, cause := range causes {
			output.Line(w, sessions, cause)
			sessions = ""
		}
		rest = rest[n:]
	}
}
