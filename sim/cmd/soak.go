package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"io"
	"os"
	"os/signal"
	"runtime"
	"syscall"
	"time"

	"dlm/sim/explain"
	"dlm/sim/run"
)

type options struct {
	seeds     run.Range
	processes int
	state     string // directory for checkpoints
	ledger    string // file, "" = do not record
	reach     string // likewise
	commit    string // of the code that this program was built from
	program   string // executable that runs the seeds, "" = this one
	env       []string
}

// soakCommand implements the subcommand soak. A soak shows its progress, continues past failures, and
// ends with a summary. After Ctrl-C, it resumes when it is restarted with the same range and code.
// The result for a clean commit can be appended to a ledger, as `make soak SEEDS=100000` does.
func soakCommand(args []string, out, errs io.Writer) int {
	var o options
	f := flag.NewFlagSet("sim soak", flag.ContinueOnError)
	seeds := f.String("seeds", "1-1000", "the seeds A-B, or N for 1-N")
	f.IntVar(&o.processes, "processes", runtime.NumCPU(), "how many processes run seeds")
	f.StringVar(&o.state, "state", "bin/soaks", "directory for what a stopped soak needs to go on")
	f.StringVar(&o.ledger, "ledger", "", "append the result of a finished soak to this file")
	f.StringVar(&o.reach, "reach", "", "record in this file, usually sim/run/reach.tsv, how many runs performed each check")
	f.StringVar(&o.commit, "commit", "",
		"the commit that this program was built from, ending in -dirty if files were changed; needed for -ledger")
	if code, ok := parse(f, args, errs); !ok {
		return code
	}
	var err error
	o.seeds, err = run.ParseRange(*seeds)
	if err == nil && (o.processes < 1 || o.processes > 1024) {
		err = fmt.Errorf("-processes is %d; it must lie between 1 and 1024", o.processes)
	}
	if err != nil {
		fmt.Fprintln(errs, "sim soak:", err)
		return exitUsage
	}
	// The first interrupt lets the running seeds finish. A second one kills the program, and loses
	// only those seeds.
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	context.AfterFunc(ctx, stop)
	return soak(ctx, o, out)
}

// soak runs or resumes a soak, and returns the exit code.
func soak(ctx context.Context, o options, out io.Writer) int {
	s, err := resume(o)
	if err != nil {
		fmt.Fprintln(out, "soak:", err)
		return exitUsage
	}
	if s.Totals.Runs > 0 {
		fmt.Fprintf(out, "soak: goes on after %d of %d seeds (%s)\n", s.Totals.Runs, o.seeds.Len(), s.file)
	}
	p := newProgress(out, s)
	err = run.Pool{Program: o.program, Env: o.env, Processes: o.processes}.Each(ctx, s.next, func(r run.Result) {
		s.add(r)
		if r.Failure != nil {
			p.line("%s\n    %s: %s", explain.SeedLine(r.Seed), r.Failure.Number, firstLine(r.Failure.Text))
		}
		p.show()
		s.savePeriodically()
	})
	p.end()
	err = errors.Join(err, s.save())
	if err != nil {
		fmt.Fprintln(out, "soak:", err)
		return exitUsage
	}
	if !s.finished() {
		summary(out, s)
		fmt.Fprintln(out, "soak: stopped; the same command goes on from here")
		return exitInterrupted
	}
	summary(out, s)
	if o.reach != "" {
		if err := recordReach(o.reach, &s.Totals); err != nil {
			fmt.Fprintln(out, "soak: -reach:", err) // the checkpoint stays, so a second try costs nothing
			return exitUsage
		}
	}
	if o.ledger != "" {
		if err := record(o.ledger, o.commit, s, time.Now()); err != nil {
			fmt.Fprintln(out, "soak: not recorded in the ledger:", err)
		} else {
			fmt.Fprintf(out, "soak: recorded in %s\n", o.ledger)
		}
	}
	if err := os.Remove(s.file); err != nil {
		fmt.Fprintln(out, "soak:", err)
	}
	if s.Totals.Failed > 0 {
		return exitFailed
	}
	if failsByCoverage(&s.Totals) {
		fmt.Fprintln(out, "soak: failed: every seed has passed, but too little was checked")
		return exitFailed
	}
	return exitOK
}
