package run

import (
	"strings"
	"testing"

	"dlm/sim/plan"
)

func judged(seed uint64) Result { return Result{Seed: seed, Checks: map[string]int{"L5": 2}} }

func TestTooLenient(t *testing.T) {
	for _, c := range []struct {
		want    string
		excused Result
		most    int // of 100 runs
	}{
		{"family single: 1 of 100 runs end before the final checks", Result{Seed: 1}, 0},
		{"family small-disks: 1 of 100 runs end before the final checks", Result{Seed: plan.SmallDisks}, 0},
		{"family growing: 4 of 100 runs end before the final checks", Result{Seed: plan.GrowingGroups}, 3},
		{"family three: 5 of 100 runs end before the final checks", Result{Seed: plan.ThreeServers}, 4},
		{"family shutdowns: 5 of 100 runs end before the final checks", Result{Seed: plan.StoppedInTurn}, 4},
		{"family five: 7 of 100 runs end before the final checks", Result{Seed: plan.FiveServers}, 6},
		{"30 of 100 runs have an excused overlap of holders", Result{Checks: map[string]int{"L5": 2, "G2 excused": 100}}, 29},
	} {
		for n, want := range map[int]string{c.most: "", c.most + 1: c.want} {
			var all Totals
			for range n {
				all.Add(c.excused)
			}
			for range 100 - n {
				all.Add(judged(c.excused.Seed))
			}
			got, _, _ := strings.Cut(strings.Join(all.TooLenient(), "; "), ", at most")
			if got != want {
				t.Errorf("with %d such runs: %q, want %q", n, got, want)
			}
		}
	}
}

func TestOtherFamiliesExcuseNoRun(t *testing.T) {
	var all Totals
	for range 1000 {
		all.Add(judged(plan.FiveServers))
	}
	for range 3 {
		all.Add(Result{Seed: plan.ThreeServers})
	}
	const want = "family three: 3 of 3 runs end before the final checks, at most 2 may"
	if got := strings.Join(all.TooLenient(), "; "); got != want {
		t.Errorf("got %q, want %q", got, want)
	}
}
