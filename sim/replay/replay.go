// Package replay runs one plan and prints the result. Both `go test ./sim -seed=N` and the program
// in sim/cmd use it.
package replay

import (
	"bufio"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"

	"dlm/sim"
	"dlm/sim/explain"
	"dlm/sim/minimise"
	"dlm/sim/plan"
	"dlm/sim/run"
)

// Options say which plan is run, and what is kept of the run.
type Options struct {
	// Seed draws the plan. With Plan it is the seed of what is drawn as the file's plan runs; 0 = one that the file asks for.
	Seed uint64
	Plan string
	// Trace, HTML and Save name files for the readable trace, the picture and the plan. "" = none.
	Trace, HTML, Save string
	// Minimise is how many runs may be spent on making a failing plan small. < 0 = thousands for a seed, none for a file.
	Minimise int
	// Brief: of a broken promise say only which one it is.
	Brief bool
}

// Run writes to out what a person needs to know. A broken promise is in the result, an error is about files.
func Run(out io.Writer, o Options) (run.Result, error) {
	p, line, err := o.choose()
	if err != nil {
		return run.Result{}, err
	}
	if o.Save != "" {
		if err := run.SavePlan(o.Save, p, ""); err != nil {
			return run.Result{}, err
		}
		fmt.Fprintf(out, "the plan is in %s\n", o.Save)
	}
	r, err := o.traced(out, p, line)
	if err != nil {
		return r, err
	}
	switch {
	case r.Failure == nil:
	case o.Brief:
		fmt.Fprint(out, explain.Headline(line, r.Failure))
	default:
		small := o.Minimise
		if small < 0 {
			if small = minimise.DefaultRuns; o.Plan != "" {
				small = 0
			}
		}
		explain.Report(out, p, r.Failure, explain.Options{Line: line, Minimise: small})
	}
	return r, nil
}

// Counts are a run's own, as a table.
func Counts(r run.Result) string {
	var total run.Totals
	total.Add(r)
	return fmt.Sprintf("%v simulated, %d events\n%s", r.Virtual, r.Steps, total.Tables())
}

// choose returns the plan, and the command that repeats it.
func (o *Options) choose() (plan.Plan, string, error) {
	if o.Plan == "" {
		return plan.Expand(o.Seed), explain.SeedLine(o.Seed), nil
	}
	f, err := run.LoadPlan(o.Plan)
	if err != nil {
		return plan.Plan{}, "", err
	}
	p, line := o.fromFile(f), explain.PlanLine(o.Plan)
	if p.Seed != f.Plan.Seed {
		line += fmt.Sprintf(" -seed=%d", p.Seed)
	}
	return p, line, nil
}

// fromFile is the plan of a file, with the seed that was asked for; otherwise with the first seed that fails, of those that the file
// asks for (or with the last one).
func (o *Options) fromFile(f run.PlanFile) plan.Plan {
	if o.Seed != 0 {
		f.Plan.Seed = o.Seed
		return f.Plan
	}
	runs := f.Runs()
	for _, p := range runs[:len(runs)-1] {
		if run.Run(p, nil).Failure != nil {
			return p
		}
	}
	return runs[len(runs)-1]
}

// traced runs a plan and writes its trace and its picture, if files are named.
func (o *Options) traced(out io.Writer, p plan.Plan, line string) (run.Result, error) {
	if o.Trace == "" && o.HTML == "" {
		return run.Run(p, nil), nil
	}
	rec := sim.NewRecorder()
	r := run.Run(p, rec)
	if o.HTML != "" {
		if err := explain.Picture(o.HTML, line, r, rec); err != nil {
			return r, err
		}
		fmt.Fprintf(out, "the picture is in %s\n", o.HTML)
	}
	if o.Trace == "" {
		return r, nil
	}
	if err := os.MkdirAll(filepath.Dir(o.Trace), 0o755); err != nil {
		return r, err
	}
	f, err := os.Create(o.Trace)
	if err != nil {
		return r, err
	}
	b := bufio.NewWriterSize(f, 1<<20)
	err = sim.WriteText(b, rec.Events())
	return r, errors.Join(err, b.Flush(), f.Close())
}
