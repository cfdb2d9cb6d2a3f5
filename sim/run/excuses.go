package run

import (
	"fmt"
	"maps"
	"slices"

	"dlm/sim/plan"
)

// Excuses counts the runs that have passed without being judged in full.
type Excuses struct {
	// UnjudgedByFamily counts the runs that have ended before the final checks, with a damaged lock table.
	UnjudgedByFamily map[string]int `json:",omitempty"`
	// Overlaps have had two holders of a lock, under an exception to G2.
	Overlaps uint64 `json:",omitempty"`
}

func (e *Excuses) add(r Result) {
	if r.Failure == nil && r.Checks["L5"] == 0 {
		if e.UnjudgedByFamily == nil {
			e.UnjudgedByFamily = map[string]int{}
		}
		e.UnjudgedByFamily[plan.FamilyOf(r.Seed)]++
	}
	if r.Checks["G2 excused"] > 0 {
		e.Overlaps++
	}
}

// TooLenient lists the excuses that too many runs have had. It applies to any number of runs, so each
// bound has a few runs to spare, and a share that is well above the measured one.
func (t *Totals) TooLenient() (excess []string) {
	for _, family := range slices.Sorted(maps.Keys(t.Excuses.UnjudgedByFamily)) {
		unjudged, runs := t.Excuses.UnjudgedByFamily[family], t.Reach[family][allRuns]
		if most := mostUnjudged(family, runs); unjudged > most {
			excess = append(excess, fmt.Sprintf("family %s: %d of %d runs end before the final checks, at most %d may",
				family, unjudged, runs, most))
		}
	}
	if most := 4 + t.Runs/4; t.Excuses.Overlaps > most {
		excess = append(excess, fmt.Sprintf("%d of %d runs have an excused overlap of holders, at most %d may",
			t.Excuses.Overlaps, t.Runs, most))
	}
	return excess
}

// unjudgedPercent has the families whose plans damage lock tables. The rows L5 and runs of
// reach.tsv give their measured shares.
var unjudgedPercent = map[string]int{"growing": 1, "three": 2, "shutdowns": 2, "five": 4, "short-logs": 1, "named-slots": 1}

func mostUnjudged(family string, runs int) int {
	percent, excused := unjudgedPercent[family]
	if !excused {
		return 0
	}
	return 2 + runs*percent/100
}
