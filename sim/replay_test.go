package sim_test

import (
	"fmt"
	"io"
	"os"
	"testing"

	"dlm/sim"
	"dlm/sim/explain"
	"dlm/sim/plan"
	"dlm/sim/replay"
	"dlm/sim/run"
)

// TestOne runs the plan of -seed or -plan. With both, it runs the file's plan with that seed.
func TestOne(t *testing.T) {
	if *flagSeed == 0 && *flagPlan == "" {
		t.Skip("runs the plan of -seed=N or -plan=FILE")
	}
	r, err := replay.Run(t.Output(), replay.Options{
		Seed: *flagSeed, Plan: *flagPlan, Trace: *flagTrace, HTML: *flagHTML, Save: *flagSave, Minimise: *flagMinimise,
		Progress: progressOutput(t),
		Finished: func(r run.Result) {
			if r.Failure == nil {
				t.Log(replay.Counts(r))
			}
			fmt.Printf("seed %d trace %016x\n", r.Seed, r.Hash)
		},
	})
	if err != nil {
		t.Fatal(err)
	}
	if r.Failure != nil {
		t.Fail()
	}
}

// fail reports a plan's failure, starting with the command that reproduces it. budget bounds the
// shrinking of the plan, unless -minimise overrides it.
func fail(t *testing.T, line string, p plan.Plan, f *sim.Failure, budget explain.Budget) {
	t.Helper()
	t.Fail()
	if *flagMinimise >= 0 {
		budget = explain.Budget{Runs: *flagMinimise}
	}
	explain.Report(t.Output(), p, f, explain.Options{Line: line, Budget: budget, Progress: progressOutput(t)})
}

// progressOutput returns a writer whose lines appear at once. Without -v, the go command withholds a
// test's output until the test has ended, so the lines go to the go command's own terminal or pipe.
func progressOutput(t *testing.T) io.Writer {
	if testing.Verbose() {
		return t.Output()
	}
	if !given["test.paniconexit0"] { // the go command always passes this flag
		return os.Stderr
	}
	stderr := fmt.Sprintf("/proc/%d/fd/2", os.Getppid())
	if info, err := os.Stat(stderr); err != nil || info.Mode().IsRegular() {
		return os.Stderr // in a file, the go command would overwrite the lines
	}
	f, err := os.OpenFile(stderr, os.O_WRONLY, 0)
	if err != nil {
		return os.Stderr
	}
	t.Cleanup(func() { _ = f.Close() })
	return f
}
