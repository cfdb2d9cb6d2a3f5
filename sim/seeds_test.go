package sim_test

import (
	"cmp"
	"context"
	"fmt"
	"runtime"
	"slices"
	"testing"
	"time"

	"dlm/sim/explain"
	"dlm/sim/plan"
	"dlm/sim/run"
	"dlm/test/kit/testsize"
)

// TestSeeds runs a batch of seeds over all cores.
func TestSeeds(t *testing.T) {
	switch {
	case testsize.Quick():
		set(t, "seeds", "1-20")
	case testing.Short():
		setUnlessGiven(t, "seeds", "1-200")
	}
	seeds, err := run.ParseRange(*flagSeeds)
	if err != nil {
		t.Fatalf("-seeds: %v", err)
	}
	total := batch(t, seeds)
	if missing := total.Unchecked(); len(missing) > 0 && total.Runs >= 20 {
		t.Errorf("never checked: %v", missing)
	}
	for _, low := range total.TooTame() {
		t.Error(low)
	}
}

// TestSampleOfEachRange is what `make test` runs instead of the larger batches of clusters.
func TestSampleOfEachRange(t *testing.T) {
	for _, first := range []uint64{plan.ThreeServers, plan.GrowingGroups, plan.FiveServers, plan.StoppedInTurn, plan.SmallDisks, plan.ShortLogs, plan.NamedSlots} {
		batch(t, run.Range{First: first, Last: first + 1})
	}
}

// TestClusters runs seeds with three and with five servers.
func TestClusters(t *testing.T) {
	testsize.Slow(t)
	of3, of5 := run.Range{First: plan.ThreeServers, Last: plan.ThreeServers + 59}, run.Range{First: plan.FiveServers, Last: plan.FiveServers + 39}
	if testing.Short() {
		of3.Last, of5.Last = of3.First+11, of5.First+7
	}
	for _, seeds := range []run.Range{of3, of5} {
		total := batch(t, seeds)
		for _, check := range []string{"G5 majority", "G5 same state", "G5 term", "L4 failover", "L5 majority"} {
			if total.Checks[check] == 0 {
				t.Errorf("seeds %v never check %q", seeds, check)
			}
		}
		for _, check := range []string{"L5 no election", "L5 one election", "L5 round trips"} {
			if total.Checks[check] == 0 && !testing.Short() {
				t.Errorf("seeds %v never check %q", seeds, check)
			}
		}
		for _, situation := range []string{
			"two servers believe that they lead", "leader killed in the calm", "started anew with the state of another server", "connections passed on",
		} {
			if total.Counts[situation] == 0 && !testing.Short() {
				t.Errorf("seeds %v never meet this: %s", seeds, situation)
			}
		}
	}
}

// TestGracefulShutdowns runs seeds in which three servers are shut down gracefully amid other faults.
func TestGracefulShutdowns(t *testing.T) {
	seeds := run.Range{First: plan.StoppedInTurn, Last: plan.StoppedInTurn + 39}
	if testing.Short() {
		seeds.Last = seeds.First + 7
	}
	total := batch(t, seeds)
	for _, situation := range []string{"a leader is stopped in order among faults", "a server that stops is killed"} {
		if total.Counts[situation] == 0 {
			t.Errorf("seeds %v never meet this: %s", seeds, situation)
		}
	}
}

// TestShortLogs runs each kind of plan with short segments and early snapshots.
func TestShortLogs(t *testing.T) {
	testsize.Slow(t)
	seeds := run.Range{First: plan.ShortLogs, Last: plan.ShortLogs + 89}
	if testing.Short() {
		seeds.Last = seeds.First + 17
	}
	if total := batch(t, seeds); total.Counts["recovery from a reused segment"] == 0 {
		t.Errorf("in seeds %v, no server recovers from a reused segment", seeds)
	}
}

func TestNamedSlots(t *testing.T) {
	testsize.Slow(t)
	seeds := run.Range{First: plan.NamedSlots, Last: plan.NamedSlots + 39}
	total := batch(t, seeds)
	for _, check := range []string{
		"G7 passes a waiter", "G6 clean slots", "G1 disabled by the holder", "G6 reentry by selector",
		"G1 selected by comparison", "G1 edited under an exclusive hold", "G5 restore of clean slots",
		"G6 dirty after a change", "G6 number passes to another name", "G6 shortages", "G6 spread grants",
		"G1 disabled after a drain", "G1 disabled by the holder in a drain", "G6 enable among several reasons",
		"G1 disabled slot taken by name", "G1 disabled during the hold", "G3 disabling after a loss", "G6 merged inventory",
		"G6 rights for a disabled slot",
	} {
		if total.Checks[check] == 0 {
			t.Errorf("seeds %v never check %q", seeds, check)
		}
	}
}

// TestBoundedLogs runs the first of those plans in which the length of the log is judged.
func TestBoundedLogs(t *testing.T) {
	for seed, left := uint64(plan.ShortLogs), 3; left > 0; seed++ {
		if plan.Expand(seed).Config.BoundedLog {
			batch(t, run.Range{First: seed, Last: seed})
			left--
		}
	}
}

// TestSmallDisks runs seeds in which files come and go on disks whose limits are never lifted.
func TestSmallDisks(t *testing.T) {
	testsize.Slow(t)
	seeds := run.Range{First: plan.SmallDisks, Last: plan.SmallDisks + 99}
	if testing.Short() {
		seeds.Last = seeds.First + 29
	}
	total := batch(t, seeds)
	for _, situation := range []string{
		"a batch did not fit into the log", "deleted files are removed ahead of the snapshot",
		"a server restarts without files of its snapshot",
	} {
		if total.Counts[situation] == 0 {
			t.Errorf("seeds %v never meet this: %s", seeds, situation)
		}
	}
}

// TestMembershipChanges runs seeds whose cluster starts with one server and changes membership.
func TestMembershipChanges(t *testing.T) {
	testsize.Slow(t)
	seeds := run.Range{First: plan.GrowingGroups, Last: plan.GrowingGroups + 59}
	if testing.Short() {
		seeds.Last = seeds.First + 19
	}
	total := batch(t, seeds)
	for _, check := range []string{"G5 majority", "G5 same state", "G5 term", "G5 members", "G5 memory", "G5 removed", "L5 majority"} {
		if total.Checks[check] == 0 {
			t.Errorf("seeds %v never check %q", seeds, check)
		}
	}
	for _, situation := range []string{
		"a server joins", "a server loses its disk", "a server was removed", "a removed server is started again", "started anew with the state of another server",
	} {
		if total.Counts[situation] == 0 {
			t.Errorf("seeds %v never meet this: %s", seeds, situation)
		}
	}
}

// batch runs seeds over all cores, and reports those that fail.
func batch(t *testing.T, seeds run.Range) run.Totals {
	began := time.Now()
	ctx, stop := context.WithCancel(context.Background())
	defer stop()
	var total run.Totals
	var failed []run.Result
	err := run.Pool{Processes: runtime.GOMAXPROCS(0)}.Each(ctx, seeds.Each(), func(r run.Result) {
		total.Add(r)
		if r.Failure != nil {
			if failed = append(failed, r); len(failed) >= *flagFailures {
				stop()
			}
		}
	})
	if err != nil {
		t.Fatal(err)
	}
	took := time.Since(began)
	t.Logf("%d seeds, %d failures, %.1f simulated hours, %d events in %.1f s: %.0f seeds/s, %.0f events/s",
		total.Runs, total.Failed, total.Virtual.Hours(), total.Steps, took.Seconds(),
		float64(total.Runs)/took.Seconds(), float64(total.Steps)/took.Seconds())
	t.Cleanup(func() {
		if !t.Failed() { // the tables would bury a failure
			t.Logf("seeds %v:\n%s", seeds, total.Tables())
		}
	})
	for _, excess := range total.TooLenient() {
		t.Error(excess)
	}
	if len(failed) > 0 {
		reportSeeds(t, failed)
		t.FailNow() // what an unfinished batch has not reached is no further finding
	}
	return total
}

// reportSeeds explains the lowest failed seed, and gives each other one a line.
func reportSeeds(t *testing.T, failed []run.Result) {
	slices.SortFunc(failed, func(a, b run.Result) int { return cmp.Compare(a.Seed, b.Seed) })
	for _, r := range failed[1:] {
		fmt.Fprintf(t.Output(), "%s   # also fails: %s\n", explain.SeedLine(r.Seed), r.Failure.Number)
	}
	first := failed[0]
	fail(t, explain.SeedLine(first.Seed), plan.Expand(first.Seed), first.Failure, explain.DefaultBudget)
}
