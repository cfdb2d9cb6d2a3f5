package wholecluster

import (
	"flag"
	"fmt"
	"os"
	"runtime"
	"strings"
	"sync"
	"testing"
)

var releaseFlag = flag.String("release", "", "for TestAgainstRelease: this package's test binary, compiled in a release")

// family is a kind of plans.
type family struct {
	test     string
	variable string // that selects it in make wholecluster
	share    int    // of the compared seeds
	// byChance: no promise covers these plans, so the timing of a renewal can decide the outcome.
	byChance bool
}

// compared gives most seeds to the plans that are cheap, and in which jobs can stop.
var compared = []family{
	{test: "TestDrawnTight", variable: "FAMILY=Tight", share: 18, byChance: true},
	{test: "TestDrawnJobs", variable: "FAMILY=Jobs", share: 12},
	{test: "TestDrawnPlans", share: 12},
	{test: "TestDrawnHTTP", variable: "FAMILY=HTTP", share: 2},
	{test: "TestDrawnSnapshots", variable: "FAMILY=Snapshots", share: 1},
	{test: "TestDrawnRotations", variable: "FAMILY=Rotations", share: 1},
	{test: "TestDrawnFleets", variable: "FAMILY=Fleets", share: 1},
	{test: "TestDrawnOverloads", variable: "FAMILY=Overloads", share: 1},
	{test: "TestDrawnStarvation", variable: "FAMILY=Starvation", share: 1},
	{test: "TestDrawnFull", variable: "FAMILY=Full", share: 1},
	{test: "TestDrawnSlips", variable: "FAMILY=Slips", share: 1},
	{test: "TestDrawnOutages", variable: "FAMILY=Outages", share: 1},
	{test: "TestDrawnHistory", variable: "FAMILY=History", share: 2},
	{test: "TestDrawnStorage", variable: "FAMILY=Storage", share: 6},
}

func familyOf(seed int) family {
	var cycle []family
	for _, f := range compared {
		for range f.share {
			cycle = append(cycle, f)
		}
	}
	return cycle[(seed-1)%len(cycle)]
}

// A plan that can fail by chance is repeated with other random numbers, and is a regression if the
// release passes clearly more often. Equal programs differ that much in about 0.1% of cases at most.
const (
	variations      = 20
	clearDifference = 10
)

// comparison is what two programs made of one plan.
type comparison struct {
	oldPasses, newPasses bool
	violation            string // of the new program
	regression           string // empty if there is none
}

// planRunner runs a variation of one plan in one program, and returns the violation, if any.
type planRunner func(variation int) string

func compare(f family, runOld, runNew planRunner) comparison {
	violation := runNew(0)
	c := comparison{oldPasses: runOld(0) == "", newPasses: violation == "", violation: violation}
	if c.newPasses || !c.oldPasses {
		return c
	}
	if !f.byChance {
		c.regression = violation
		return c
	}
	newPasses := runNew.passes()
	if newPasses > variations-clearDifference {
		return c
	}
	oldPasses := runOld.passes()
	if oldPasses-newPasses >= clearDifference {
		c.regression = fmt.Sprintf("passes %d of %d variations instead of %d: %s", newPasses, variations, oldPasses, violation)
	}
	return c
}

func (run planRunner) passes() (n int) {
	for variation := 1; variation <= variations; variation++ {
		if run(variation) == "" {
			n++
		}
	}
	return n
}

// TestAgainstRelease runs the same plans with the servers and clients of a release and with these,
// and lists the plans that these fail.
func TestAgainstRelease(t *testing.T) {
	if *releaseFlag == "" {
		t.Skip("needs -release: make regressions")
	}
	first, last := seedRange(t, 50, 500)
	var (
		mu      sync.Mutex
		results = map[family][]comparison{}
		workers sync.WaitGroup
	)
	running := make(chan struct{}, runtime.GOMAXPROCS(0))
	for seed := first; seed <= last; seed++ {
		running <- struct{}{}
		workers.Go(func() {
			defer func() { <-running }()
			c := compareSeed(t, seed)
			mu.Lock()
			defer mu.Unlock()
			results[familyOf(seed)] = append(results[familyOf(seed)], c)
		})
	}
	workers.Wait()
	if printComparison(results) == 0 && first != last { // a single seed may show a bug of the release
		t.Error("the release passes no plan, so nothing was compared")
	}
}

func compareSeed(t *testing.T, seed int) comparison {
	f := familyOf(seed)
	in := func(program string) planRunner {
		return func(variation int) string {
			r, _ := child{program: program, test: f.test, seed: seed, variation: variation}.run(t)
			firstLine, _, _ := strings.Cut(r.Violation, "\n")
			return firstLine
		}
	}
	c := compare(f, in(*releaseFlag), in(os.Args[0]))
	command := strings.TrimSpace(fmt.Sprintf("make wholecluster SEEDS=%d-%d %s", seed, seed, f.variable))
	switch {
	case c.regression != "":
		fmt.Printf("worse: %s: %s\n", command, c.regression)
		t.Fail()
	case !c.newPasses && !f.byChance:
		fmt.Printf("both fail: %s: %s\n", command, c.violation)
		t.Fail()
	}
	return c
}

// printComparison returns the number of plans that the release has passed.
func printComparison(results map[family][]comparison) (total int) {
	const row = "%-12v %6v %11v %11v\n"
	fmt.Printf(row, "", "plans", "old passes", "new passes")
	for _, f := range compared {
		oldPasses, newPasses := 0, 0
		for _, c := range results[f] {
			if c.oldPasses {
				oldPasses++
			}
			if c.newPasses {
				newPasses++
			}
		}
		fmt.Printf(row, strings.TrimPrefix(f.test, "TestDrawn"), len(results[f]), oldPasses, newPasses)
		total += oldPasses
	}
	return total
}

func TestCompare(t *testing.T) {
	// passing returns a program that passes only the variations in a range.
	passing := func(from, to int) planRunner {
		return func(variation int) string {
			if variation < from || variation > to {
				return "a job stops"
			}
			return ""
		}
	}
	always, never := passing(0, variations), passing(-1, -1)
	for _, c := range []struct {
		name           string
		byChance       bool
		runOld, runNew planRunner
		worse          bool
	}{
		{"both pass", false, always, always, false},
		{"both fail", false, never, never, false},
		{"better", false, never, always, false},
		{"one broken promise", false, always, passing(1, variations), true},
		{"bad luck", true, always, passing(1, 11), false},
		{"good luck of the release", true, passing(0, 9), never, false},
		{"half as often", true, always, passing(1, 10), true},
	} {
		got := compare(family{byChance: c.byChance}, c.runOld, c.runNew)
		if (got.regression != "") != c.worse {
			t.Errorf("%s: got %+v, want a regression: %t", c.name, got, c.worse)
		}
	}
}
