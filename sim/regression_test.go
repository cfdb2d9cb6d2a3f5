package sim_test

import (
	"fmt"
	"path/filepath"
	"strings"
	"testing"

	"dlm/sim/explain"
	"dlm/sim/run"
	"dlm/test/kit/testsize"
)

// TestKeptPlans replays the plans of past failures. testdata/plans/README.md describes each.
func TestKeptPlans(t *testing.T) {
	names, err := filepath.Glob("testdata/plans/*.json")
	if err != nil || len(names) == 0 {
		t.Fatalf("no kept plans: %v", err)
	}
	for _, name := range names {
		t.Run(strings.TrimSuffix(filepath.Base(name), ".json"), func(t *testing.T) {
			f, err := run.LoadPlan(name)
			if err != nil {
				t.Fatal(err)
			}
			switch {
			case testsize.Quick():
				f.Vary = 1
			case testing.Short():
				f.Vary = (f.Vary + 4) / 5
			}
			replayKept(t, name, f)
		})
	}
}

func replayKept(t *testing.T, name string, f run.PlanFile) {
	for _, p := range f.Runs() {
		if r := run.Run(p, nil); r.Failure != nil {
			fail(t, fmt.Sprintf("%s -seed=%d", explain.PlanLine("sim/"+name), p.Seed), p, r.Failure, explain.Budget{})
			return
		}
	}
}
