package wholecluster

import (
	"encoding/json"
	"flag"
	"fmt"
	"io"
	"maps"
	"os"
	"os/exec"
	"runtime"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"testing/cryptotest"
	"testing/synctest"
	"time"

	"dlm/test/kit/testsize"
)

var (
	seedsFlag = flag.String("seeds", "", "the plans to run: N or A-B (default: the first few, and fewer with -short)")
	traceFlag = flag.Int("trace", 25, "how many lines of a failed plan's trace to print")
	holders   = flag.Int("holders", 0, "the number of clients in TestLargeFleet, which otherwise does not run")
	keepGoing = flag.Bool("keep-going", false, "run the remaining plans after a failure")
)

const (
	// childSeed, in the environment, makes a test run that one plan itself.
	childSeed = "DLM_WHOLECLUSTER_SEED"
	// childVariation gives that plan other random numbers.
	childVariation = "DLM_WHOLECLUSTER_VARIATION"
	resultPrefix   = "result: "
)

func TestDrawnPlans(t *testing.T) { runPlans(t, planOf, "make wholecluster", 20, 120) }

// TestRarePlans runs the seeds that have found a bug which few others find.
func TestRarePlans(t *testing.T) {
	seeds := []int{
		913014, // a member moves, and has never heard of the leader
		561022, // a member loses power during the others' handshakes, and returns empty without --join
	}
	runPlans(t, func(i int) plan { return planOf(seeds[i-1]) }, "go test ./test/wholecluster -run TestRarePlans", len(seeds), len(seeds))
}

func TestDrawnFleets(t *testing.T) {
	testsize.Slow(t)
	runPlans(t, fleetPlanOf, "make wholecluster FAMILY=Fleets", 1, 12)
}

// In this plan, clients list a follower by its IP address, and the follower advertises its name.
func TestFleetWithTwoNamesForAMember(t *testing.T) {
	if testing.Short() {
		t.Skip("-short: TestDrawnFleets runs a fleet")
	}
	runPlans(t, func(int) plan { return fleetPlanOf(197) }, "go test ./test/wholecluster -run "+t.Name(), 1, 1)
}

func TestDrawnOverloads(t *testing.T) {
	testsize.Slow(t)
	runPlans(t, overloadPlanOf, "make wholecluster FAMILY=Overloads", 1, 12)
}

// TestHardOverloads runs an overload for each of the product's defenses.
func TestHardOverloads(t *testing.T) {
	testsize.Slow(t)
	events := []step{
		{variant: crowdArrives, holders: 400, load: 30, handshakes: true}, // new connections wait
		{variant: sessionsGrow, load: 30},                                 // new sessions are refused
		{variant: renewalsExceed, load: 30},                               // clients back off
	}
	runPlans(t, func(i int) plan {
		event := events[i-1]
		event.action, event.machine = actOverload, leader
		return fleetMeets(100, event)
	}, "go test ./test/wholecluster -run TestHardOverloads", len(events), len(events))
}

// fleetMeets is a plan with three servers, so many holders, and one event.
func fleetMeets(holders int, event step) plan {
	return plan{seed: 1, rtt: 2 * ms, uptime: 10 * time.Minute, steps: []step{
		{action: actGrow, count: 3, flags: flags{join: joinAll}},
		{action: actStartHolders, holders: holders},
		event,
	}}
}

// TestLargeFleet kills the leader of a fleet whose renewals take 30% of the servers' capacity. It
// needs about 0.2 MB for each client.
func TestLargeFleet(t *testing.T) {
	if *holders == 0 {
		t.Skip("needs -holders")
	}
	p := fleetMeets(*holders, step{
		action: actOverload, variant: leaderDies, machine: leader, load: 30, handshakes: true, stop: sigkill, down: holderTTL,
	})
	synctest.Test(t, func(t *testing.T) {
		r := run(p, io.Discard)
		if r.Violation != "" {
			t.Error(r.Violation)
		}
		t.Log(r.Counts)
	})
}

func TestDrawnHTTP(t *testing.T) {
	testsize.Slow(t)
	runPlans(t, httpPlanOf, "make wholecluster FAMILY=HTTP", 5, 60)
}

// Few HTTP plans repeat an acquire without a sequence while it waits, and others queue behind it.
func TestRepeatsWithoutSequence(t *testing.T) {
	testsize.Slow(t)
	runPlans(t, func(seed int) plan {
		return plan{seed: uint64(seed), rtt: 20 * ms, uptime: 10 * time.Minute, steps: []step{
			{action: actGrow, count: 1, flags: flags{join: joinAll}},
			{action: actStartCallers, variant: noSequences, count: 12, mishaps: 40},
			{action: actCheckFile},
		}}
	}, "go test ./test/wholecluster -run "+t.Name(), 2, 12)
}

func TestDrawnRotations(t *testing.T) {
	runPlans(t, rotationPlanOf, "make wholecluster FAMILY=Rotations", 3, 10)
}

func TestDrawnSlips(t *testing.T) {
	testsize.Slow(t)
	runPlans(t, slipPlanOf, "make wholecluster FAMILY=Slips", 6, 20)
}

func TestDrawnMistakes(t *testing.T) {
	testsize.Slow(t)
	runPlans(t, mistakePlanOf, "make wholecluster FAMILY=Mistakes", len(mistakes), 3*len(mistakes))
}

func TestDrawnSnapshots(t *testing.T) {
	testsize.Slow(t)
	runPlans(t, snapshotPlanOf, "make wholecluster FAMILY=Snapshots", 6, 20)
}

func TestDrawnJobs(t *testing.T) { runPlans(t, jobPlanOf, "make wholecluster FAMILY=Jobs", 6, 40) }

// TestIsolatedJob has no other jobs, so only the unfenced account can show that a lease is unsafe.
func TestIsolatedJob(t *testing.T) {
	runPlans(t, func(seed int) plan {
		return plan{seed: uint64(seed), rtt: 20 * ms, uptime: 10 * time.Minute, steps: []step{
			{action: actGrow, count: 3, flags: flags{join: joinAll}},
			{action: actStartJobs, ttl: 30 * sec},
			{action: actIsolateJob},
		}}
	}, "go test ./test/wholecluster -run TestIsolatedJob", 1, 3)
}

// TestDrawnTight runs only on request, because no promise covers its plans.
func TestDrawnTight(t *testing.T) {
	if *seedsFlag == "" && os.Getenv(childSeed) == "" {
		t.Skip("needs -seeds")
	}
	runPlans(t, tightPlanOf, "make wholecluster FAMILY=Tight", 0, 0)
}

// runPlans runs each plan in a process of its own. A panic in a server's or a client's goroutine cannot
// be recovered, and crypto/rand can only be seeded for a whole process. Without -seeds it runs short
// plans with -short, and else long.
func runPlans(t *testing.T, planOf func(seed int) plan, command string, short, long int) {
	if seed, err := strconv.Atoi(os.Getenv(childSeed)); err == nil {
		runHere(t, planOf(seed))
		return
	}
	first, last := seedRange(t, short, long)
	var (
		mu      sync.Mutex
		next    = first
		counts  = map[string]int{}
		workers sync.WaitGroup
	)
	take := func() (seed int, ok bool) {
		mu.Lock()
		defer mu.Unlock()
		next++
		return next - 1, next-1 <= last && (*keepGoing || !t.Failed())
	}
	for range runtime.GOMAXPROCS(0) {
		workers.Go(func() {
			for seed, ok := take(); ok; seed, ok = take() {
				r, trace := child{program: os.Args[0], test: t.Name(), seed: seed}.run(t)
				mu.Lock()
				counts["plans"]++
				for what, n := range r.Counts {
					counts[what] += n
				}
				if r.Violation == "" && r.Counts[plansJudged] == 0 {
					counts[string(plansUnjudged)]++
				}
				if r.Violation != "" {
					counts["plans failed"]++
					t.Errorf("%s SEEDS=%d-%d\n%s\n\n%v\n%s", command, seed, seed, r.Violation, planOf(seed), lastLines(trace, *traceFlag))
				}
				mu.Unlock()
			}
		})
	}
	workers.Wait()
	var table strings.Builder
	for _, what := range slices.Sorted(maps.Keys(counts)) {
		fmt.Fprintf(&table, "%8d  %s\n", counts[what], what)
	}
	if !t.Failed() || *keepGoing {
		t.Logf("seeds %d-%d:\n%s", first, last, &table)
	}
	l := newLedger(&trace{out: io.Discard})
	batch{test: t.Name(), plans: counts["plans"], chosenSeeds: *seedsFlag != "", counts: counts}.checkExcuses(l)
	if l.verdict() != "" && !t.Failed() {
		t.Error(l.verdict())
	}
}

func seedRange(t *testing.T, short, long int) (first, last int) {
	switch {
	case *seedsFlag == "" && testing.Short():
		return 1, short
	case *seedsFlag == "":
		return 1, long
	}
	from, to, isRange := strings.Cut(*seedsFlag, "-")
	if !isRange {
		from, to = "1", from
	}
	first, _ = strconv.Atoi(from)
	last, _ = strconv.Atoi(to)
	if first < 1 || last < first {
		t.Fatalf("-seeds=%s: want N or A-B, from 1 up", *seedsFlag)
	}
	return first, last
}

func runHere(t *testing.T, p plan) {
	variation, _ := strconv.ParseUint(os.Getenv(childVariation), 10, 32)
	p.seed += variation << 32
	cryptotest.SetGlobalRandom(t, p.seed)
	synctest.Test(t, func(t *testing.T) {
		line, err := json.Marshal(run(p, os.Stdout))
		if err != nil {
			t.Fatal(err)
		}
		fmt.Printf("%s%s\n", resultPrefix, line)
	})
}

// child is a process that runs one plan.
type child struct {
	program         string // a test binary of this package
	test            string
	seed, variation int
}

func (c child) run(t *testing.T) (r result, trace string) {
	args := []string{"-test.run=^" + c.test + "$"}
	if deadline, ok := t.Deadline(); ok { // a child that hangs shows its goroutines first
		args = append(args, fmt.Sprint("-test.timeout=", time.Until(deadline)*9/10))
	}
	cmd := exec.CommandContext(t.Context(), c.program, args...)
	cmd.Env = append(os.Environ(), "GOMAXPROCS=1", "GOGC=400")
	cmd.Env = append(cmd.Env, fmt.Sprint(childSeed, "=", c.seed), fmt.Sprint(childVariation, "=", c.variation))
	var stderr strings.Builder
	cmd.Stderr = &stderr
	out, err := cmd.Output()
	trace, line, _ := strings.Cut(string(out), "\n"+resultPrefix)
	if decodeErr := json.NewDecoder(strings.NewReader(line)).Decode(&r); r.Violation == "" && (err != nil || decodeErr != nil) {
		r.Violation = fmt.Sprintf("the process failed: %v\n%s", err, &stderr)
	}
	if cmd.ProcessState != nil && r.Counts != nil {
		r.Counts["CPU milliseconds"] = int((cmd.ProcessState.UserTime() + cmd.ProcessState.SystemTime()).Milliseconds())
	}
	return r, trace
}

func lastLines(text string, n int) string {
	lines := strings.Split(text, "\n")
	return strings.Join(lines[max(len(lines)-n, 0):], "\n")
}
