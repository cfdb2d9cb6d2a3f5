// Simbench measures the simulator's own speed, in events per second and simulated seconds per
// second. It uses one core, all checkers, and the same seeds as the tests, for one server and for
// clusters of three. Run it with `make simbench`.
package main

import (
	"flag"
	"fmt"
	"os"
	"runtime"
	"runtime/debug"
	"slices"
	"syscall"
	"time"

	"dlm/sim/plan"
	"dlm/sim/run"
)

// load is a workload to measure. Below target events per second, soaking it takes impractically long.
type load struct {
	what, seeds string
	target      float64
}

var loads = []load{
	{"one server", "1-200", 100_000},
	{"three servers", "3000000000-3000000049", 60_000},
}

// round is one measurement.
type round struct {
	total     run.Totals
	wall, cpu time.Duration
}

func (r round) perSecond() float64 { return float64(r.total.Steps) / r.wall.Seconds() }

func main() {
	seeds := flag.String("seeds", "", "measure only these seeds A-B, or N for 1-N")
	rounds := flag.Int("rounds", 3, "measure so often; the median counts")
	flag.Parse()
	if *seeds != "" {
		loads = []load{{"chosen seeds", *seeds, 0}}
	}
	// As in a soak: the garbage collector shares the core.
	runtime.GOMAXPROCS(1)
	debug.SetGCPercent(run.GCPercent)
	failed := false
	for _, l := range loads {
		r, err := run.ParseRange(l.seeds)
		if err != nil || *rounds < 1 || flag.NArg() > 0 {
			fmt.Fprintln(os.Stderr, "simbench: want -seeds=A-B and -rounds=N, N at least 1:", err)
			os.Exit(2)
		}
		failed = l.run(r, *rounds) || failed
	}
	if failed {
		os.Exit(1)
	}
}

// run measures several rounds, and reports whether any seed failed.
func (l load) run(r run.Range, rounds int) (failed bool) {
	fmt.Printf("%s: seeds %v on one core, all checkers on, %s\n", l.what, r, machine())
	var all []round
	for range rounds {
		m := measure(r)
		fmt.Printf(
			"  %d events, %.0f simulated seconds in %.2f s (%.2f s of CPU): %.0f events/s, "+
				"%.0f simulated seconds a second\n",
			m.total.Steps, m.total.Virtual.Seconds(), m.wall.Seconds(), m.cpu.Seconds(),
			m.perSecond(), m.total.Virtual.Seconds()/m.wall.Seconds())
		all = append(all, m)
	}
	slices.SortFunc(all, func(a, b round) int { return int(a.wall - b.wall) })
	median := all[len(all)/2]
	fmt.Printf("median: %.0f events/s, %s\n", median.perSecond(), verdict(median, l.target))
	if median.total.Failed > 0 {
		fmt.Printf("%d of the seeds fail: find out which with make sim SEEDS=%v\n", median.total.Failed, r)
	}
	return median.total.Failed > 0
}

// verdict compares a round with the target. It uses CPU time if other programs competed for the core.
func verdict(r round, target float64) string {
	rate, busy := r.perSecond(), ""
	if r.cpu > 0 && r.wall > r.cpu*6/5 {
		rate = float64(r.total.Steps) / r.cpu.Seconds()
		busy = fmt.Sprintf(
			"but other programs had the core for %.0f %% of the time: %.0f events a second on the core, ",
			100*(1-r.cpu.Seconds()/r.wall.Seconds()), rate)
	}
	if target == 0 {
		return busy + "there is no target for these seeds"
	}
	if rate < target {
		return fmt.Sprintf("%sthe target of %.0f is MISSED", busy, target)
	}
	return fmt.Sprintf("%sthe target of %.0f is reached", busy, target)
}

func measure(seeds run.Range) round {
	debug.FreeOSMemory() // do not charge this round for the previous round's garbage
	var m round
	cpu, began := cpuTime(), time.Now()
	next := seeds.Each()
	for seed, ok := next(); ok; seed, ok = next() {
		m.total.Add(run.Run(plan.Expand(seed), nil))
	}
	m.wall, m.cpu = time.Since(began), cpuTime()-cpu
	return m
}

func cpuTime() time.Duration {
	var u syscall.Rusage
	if err := syscall.Getrusage(syscall.RUSAGE_SELF, &u); err != nil {
		return 0
	}
	return time.Duration(u.Utime.Nano() + u.Stime.Nano())
}

func machine() string {
	return fmt.Sprintf("%s %s/%s, %d cores here", runtime.Version(), runtime.GOOS, runtime.GOARCH, runtime.NumCPU())
}
