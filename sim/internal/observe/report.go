package observe

import (
	"fmt"
	"slices"
	"time"
)

// Failure is a violated guarantee.
type Failure struct {
	// Number names the guarantee: G1 to G10, L1 to L5, or "sim" for a bug in the simulator.
	Number string
	Text   string
	At     time.Duration
	// Invariant is set if the lock table's own check failed, which is closer to the cause than any
	// later symptom.
	Invariant bool `json:",omitempty"`
}

func (f *Failure) Error() string { return fmt.Sprintf("%s broken at %v: %s", f.Number, f.At, f.Text) }

// Reporter receives a checker's results. It is a [Report], or a fake in a test.
type Reporter interface {
	Fail(number, format string, args ...any)
	Checked(name string)
}

// Report holds the results of a run.
type Report struct {
	// Only lists the guarantees whose violation ends the run. Empty means all.
	Only    []string
	Failure *Failure       // the first violation that ends the run
	Ignored *Failure       // the first violation of any other guarantee
	Checks  map[string]int // how often each check has compared something
	Counts  map[string]int // how often each situation has occurred

	now       func() time.Duration
	onFailure func(*Failure)
}

// NewReport returns an empty report, which passes the violation that ends the run to onFailure.
func NewReport(now func() time.Duration, onFailure func(*Failure)) *Report {
	return &Report{Checks: map[string]int{}, Counts: map[string]int{}, now: now, onFailure: onFailure}
}

// Fail records a violation. The run ends after the current step, so the caller continues until then.
func (r *Report) Fail(number, format string, args ...any) {
	endsRun := len(r.Only) == 0 || slices.Contains(r.Only, number)
	switch {
	case endsRun && r.Failure == nil:
		r.Failure = &Failure{Number: number, Text: fmt.Sprintf(format, args...), At: r.now()}
		r.onFailure(r.Failure)
	case !endsRun && r.Ignored == nil:
		r.Ignored = &Failure{Number: number, Text: fmt.Sprintf(format, args...), At: r.now()}
	}
}

// Failed reports whether the run has to end.
func (r *Report) Failed() bool { return r.Failure != nil }

// Checked counts a comparison. Its name is a guarantee's number, and optionally a word for one aspect.
func (r *Report) Checked(name string) { r.Checks[name]++ }

// Count counts a situation.
func (r *Report) Count(what string) { r.Counts[what]++ }
