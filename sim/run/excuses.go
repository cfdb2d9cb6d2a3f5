package run

import "fmt"

// Excuses counts the runs that have passed without being judged in full.
type Excuses struct {
	// Unjudged runs have ended before the final checks, with a damaged lock table.
	Unjudged uint64 `json:",omitempty"`
	// Overlaps have had two holders of a lock, under an exception to G2.
	Overlaps uint64 `json:",omitempty"`
}

func (e *Excuses) add(r Result) {
	if r.Failure == nil && r.Checks["L5"] == 0 {
		e.Unjudged++
	}
	if r.Checks["G2 excused"] > 0 {
		e.Overlaps++
	}
}

// TooLenient lists the excuses that too many runs have had. It applies to any number of runs, so each
// bound has a few runs to spare, and a share that is well above the measured one.
func (t *Totals) TooLenient() (excess []string) {
	if most := 2 + t.Runs/25; t.Excuses.Unjudged > most {
		excess = append(excess, fmt.Sprintf("%d of %d runs end before the final checks, at most %d may",
			t.Excuses.Unjudged, t.Runs, most))
	}
	if most := 4 + t.Runs/4; t.Excuses.Overlaps > most {
		excess = append(excess, fmt.Sprintf("%d of %d runs have an excused overlap of holders, at most %d may",
			t.Excuses.Overlaps, t.Runs, most))
	}
	return excess
}
