package explain

import (
	"fmt"
	"io"
	"time"

	"dlm/sim"
	"dlm/sim/minimise"
	"dlm/sim/plan"
	"dlm/sim/run"
)

// Budget bounds the shrinking of a failing plan.
type Budget struct {
	// Runs is the most runs to spend. 0 = do not shrink the plan.
	Runs int
	// Time is the wall time after which no further run starts. 0 = no limit.
	Time time.Duration
}

// DefaultBudget has a time limit, because one run of a large cluster can take a second.
var DefaultBudget = Budget{Runs: minimise.DefaultRuns, Time: time.Minute}

func (b Budget) String() string {
	if b.Time == 0 {
		return fmt.Sprintf("%d runs", b.Runs)
	}
	return fmt.Sprintf("%d runs or %v", b.Runs, b.Time)
}

// progressInterval is the least time between two progress lines.
const progressInterval = 5 * time.Second

// progress reports how the shrinking of a plan advances, and enforces its time limit.
type progress struct {
	w        io.Writer
	now      func() time.Time
	limit    time.Duration
	began    time.Time
	reported time.Duration // the time of the last line, since began
}

// startProgress writes the first line. It names the failure, because the report may be buffered.
func startProgress(p plan.Plan, f *sim.Failure, o Options) *progress {
	fmt.Fprintf(o.Progress, "Seed %d violates %s. Minimizing its plan (%s) for at most %v.\n",
		p.Seed, f.Number, run.Size(p), o.Budget)
	return &progress{w: o.Progress, now: o.Now, limit: o.Budget.Time, began: o.Now()}
}

// proceed implements minimise.Options.Proceed.
func (p *progress) proceed(runs int, smallest plan.Plan) bool {
	elapsed := p.now().Sub(p.began)
	if elapsed >= p.reported+progressInterval {
		p.reported = elapsed
		fmt.Fprintf(p.w, "  %v, run %d: %s\n", elapsed.Round(time.Second), runs, run.Size(smallest))
	}
	return p.limit == 0 || elapsed < p.limit
}
