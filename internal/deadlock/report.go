package deadlock

import (
	"fmt"
	"slices"
	"time"
)

// Report is the result of a search.
type Report struct {
	Cycle  []Step        // nil if none was found
	Doubt  string        // why Cycle may be ordinary contention; empty for a deadlock
	EndsIn time.Duration // until the earliest timeout or hold limit in Cycle; 0 if it has none
}

// Step is one wait of a cycle. It converts to client.Stuck, which explains the fields.
type Step struct {
	Session      uint64
	Label        string
	Lock         string
	BlockedBy    uint64
	BlockerLabel string
	BlockerToken uint64
}

const (
	threadsDoubt   = "the holders have other threads or commands, which may still release these locks"
	labelsDoubt    = "the labels do not show whether these holders and waiters belong together"
	elsewhereDoubt = "a timeout or hold limit outside this cycle may end it"
)

// pinRule is one guess at which waits pin a hold, that is, keep its holder from releasing it (see
// graph.go). doubt is the Report.Doubt of the cycles that it finds.
type pinRule struct {
	pin   func(*waitSearch, *pinnedHold)
	doubt string
}

// Each rule pins all the holds that the previous one does.
var pinRules = []pinRule{
	{(*waitSearch).pinCommand, ""},
	{(*waitSearch).pinByOwnWait, ""},
	{(*waitSearch).pinByAnyThread, threadsDoubt},
	{(*waitSearch).pinByUnidentified, labelsDoubt},
}

// Report returns one cycle. It prefers a deadlock, then a cycle whose only doubt is its deadline, and
// then any other.
func (g *Graph) Report() Report {
	widest := pinRules[len(pinRules)-1]
	if g.search(widest.pin, g.horizon).cycle() == nil { // the usual case takes one pass
		return Report{}
	}
	endless := g.bestCycle(never)
	if endless.certain() || g.horizon == never {
		return endless
	}
	timed := g.bestCycle(g.horizon)
	if endless.Cycle != nil && !timed.certain() {
		return endless
	}
	return timed.withDeadlineDoubt()
}

func (r Report) certain() bool { return r.Cycle != nil && r.Doubt == "" }

func (r Report) withDeadlineDoubt() Report {
	if r.EndsIn == 0 {
		return r
	}
	if r.Doubt != "" {
		r.Doubt += "; "
	}
	r.Doubt += fmt.Sprint("its earliest timeout or hold limit expires in ", r.EndsIn.Truncate(time.Second))
	return r
}

// bestCycle tries pinRules in order. It returns the first cycle without a doubt, or else the first
// cycle that it found.
func (g *Graph) bestCycle(h horizon) (best Report) {
	for _, rule := range pinRules {
		if best.Cycle != nil && rule.doubt != "" {
			break
		}
		found := g.cycleUnder(rule, h)
		if found.certain() {
			return found
		}
		if best.Cycle == nil {
			best = found
		}
	}
	return best
}

func (g *Graph) cycleUnder(rule pinRule, h horizon) (r Report) {
	s := g.search(rule.pin, h)
	cycle := s.cycle()
	if cycle == nil {
		return r
	}
	for _, b := range cycle {
		r.Cycle = append(r.Cycle, b.describe())
	}
	if deadline := earliestDeadline(cycle); deadline != 0 {
		r.EndsIn = time.Duration(deadline - g.now)
	}
	switch {
	case rule.doubt != "":
		r.Doubt = rule.doubt
	case slices.ContainsFunc(cycle, s.threadsCompete):
		r.Doubt = threadsDoubt
	case h != never && r.EndsIn == 0:
		r.Doubt = elsewhereDoubt
	}
	return r
}
