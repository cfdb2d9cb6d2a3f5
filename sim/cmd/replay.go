package main

import (
	"flag"
	"fmt"
	"io"
	"path/filepath"
	"strings"

	"dlm/sim/replay"
	"dlm/sim/run"
)

// replayCommand implements the subcommands run and draw. draw succeeds if it writes a timeline, even
// of a failed run.
func replayCommand(verb string, args []string, out, errs io.Writer) int {
	o := replay.Options{Brief: verb == "draw"}
	f := flag.NewFlagSet("sim "+verb, flag.ContinueOnError)
	f.Uint64Var(&o.Seed, "seed", 0, "the seed; with -plan: for what is drawn as the plan runs")
	f.StringVar(&o.Plan, "plan", "", "run the plan in this JSON file")
	f.StringVar(&o.HTML, "html", "",
		"draw the run as a timeline in this HTML file (draw: bin/timelines/NAME.html, if there is none)")
	if verb == "run" {
		f.StringVar(&o.Trace, "trace", "", "write the readable trace to this file")
		f.StringVar(&o.Save, "save", "", "save the plan to this JSON file")
		f.IntVar(&o.Minimise, "minimise", -1,
			"minimize a failing plan for this many runs, without a time limit; 0 = none (default: a minute for a seed, 0 for -plan)")
	}
	if code, ok := parse(f, args, errs); !ok {
		return code
	}
	if o.Seed == 0 && o.Plan == "" {
		fmt.Fprintf(errs, "%s: which run? Give -seed=N, N at least 1, or -plan=FILE\n", f.Name())
		return exitUsage
	}
	if verb == "draw" && o.HTML == "" {
		name := fmt.Sprintf("seed-%d", o.Seed)
		if o.Plan != "" {
			name = strings.TrimSuffix(filepath.Base(o.Plan), ".json")
		}
		o.HTML = filepath.Join("bin", "timelines", name+".html")
	}
	if verb == "run" {
		o.Finished = func(r run.Result) {
			if r.Failure == nil {
				fmt.Fprintln(out, replay.Counts(r))
			}
			fmt.Fprintf(out, "seed %d trace %016x\n", r.Seed, r.Hash)
		}
	}
	r, err := replay.Run(out, o)
	if err != nil {
		fmt.Fprintf(errs, "%s: %v\n", f.Name(), err)
		return exitUsage
	}
	if verb == "draw" {
		return exitOK
	}
	if r.Failure != nil {
		return exitFailed
	}
	return exitOK
}
