package sim_test

import (
	"fmt"
	"testing"

	"dlm/sim"
	"dlm/sim/explain"
	"dlm/sim/plan"
	"dlm/sim/replay"
)

// TestOne runs the plan of -seed or -plan. With both, it runs the file's plan with that seed.
func TestOne(t *testing.T) {
	if *flagSeed == 0 && *flagPlan == "" {
		t.Skip("runs the plan of -seed=N or -plan=FILE")
	}
	r, err := replay.Run(t.Output(), replay.Options{
		Seed: *flagSeed, Plan: *flagPlan, Trace: *flagTrace, HTML: *flagHTML, Save: *flagSave, Minimise: *flagMinimise,
	})
	if err != nil {
		t.Fatal(err)
	}
	if r.Failure != nil {
		t.Fail()
	}
	t.Log(replay.Counts(r))
	fmt.Printf("seed %d trace %016x\n", r.Seed, r.Hash)
}

// fail reports a plan's failure, starting with the command that reproduces it. runs is the budget for
// shrinking the plan, unless -minimise overrides it.
func fail(t *testing.T, line string, p plan.Plan, f *sim.Failure, runs int) {
	t.Helper()
	t.Fail()
	if *flagMinimise >= 0 {
		runs = *flagMinimise
	}
	explain.Report(t.Output(), p, f, explain.Options{Line: line, Minimise: runs})
}
