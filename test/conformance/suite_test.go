package conformance

import (
	"flag"
	"fmt"
	"os"
	"slices"
	"sync"
	"syscall"
	"testing"
)

var (
	enabled    = flag.Bool("conformance", false, "run the suite, which needs Python, Node and a C compiler")
	long       = flag.Bool("long", false, "hold the 200 locks for a minute, and add the slower checks")
	seeds      = flag.String("seeds", "1-2", "the seeds of the drawn faults, as A-B")
	clients    = flag.String("clients", "go,python,asyncio,typescript", "the clients to test")
	traceLines = flag.Int("trace", 60, "the number of commands, replies and faults to print after a failure")
)

// scenario is a script that ends with every lock released.
type scenario struct {
	name string
	play func(*run)
	only []string // the libraries that it applies to; nil for all
}

var (
	python     = []string{"python", "asyncio"}
	eventLoops = []string{"asyncio", "typescript"}
	// Go reads its clocks without libc. Package steady tests a suspend with fake ones.
	usesLibc = []string{"python", "asyncio", "typescript"}
)

// scenarios run once for each library. The slowest come first.
var scenarios = []scenario{
	{"200-locks", manyLocks, nil},
	{"long-wait", longWait, nil},
	{"each-message", eachMessage, nil},
	{"gil-within-lease", blockedWithinLease(true), python},
	{"loop-blocked-within-lease", blockedWithinLease(false), eventLoops},
	{"cancellation", cancellation, nil},
	{"late-renewal", lateRenewal, nil},
	{"revocation", revocation, nil},
	{"partition", partition, nil},
	{"paused-holder", pausedHolder, nil},
	{"paused-waiter", pausedWaiter, nil},
	{"gil-past-lease", blockedPastLease(true), python},
	{"loop-blocked-past-lease", blockedPastLease(false), eventLoops},
	{"fork", fork, python},
	{"suspend", suspend, usesLibc},
	{"exclusive", exclusiveLock, nil},
	{"shared", sharedLock, nil},
	{"semaphore", semaphore, nil},
	{"queue-order", queueOrder, nil},
	{"election", election, nil},
	{"fenced-append", fencedAppend, nil},
}

// jointScenarios run once, with all libraries.
var jointScenarios = []scenario{
	{"leader-frozen", failover(syscall.SIGSTOP), nil},
	{"leader-killed", failover(syscall.SIGKILL), nil},
	{"security", security, nil},
	{"old-server", oldServer, nil},
}

// TestConformance runs all scenarios at once, because they mostly wait.
func TestConformance(t *testing.T) {
	s := newSuite(t)
	var all sync.WaitGroup
	defer all.Wait()
	for _, sc := range jointScenarios {
		all.Go(func() {
			t.Run("all/"+sc.name, func(t *testing.T) {
				if sc.name == "old-server" && s.oldServer == "" {
					t.Skipf("this clone has no commit %s (git fetch --unshallow gets it)", oldRelease)
				}
				s.pass(t, nil, sc.play)
			})
		})
	}
	for _, sc := range scenarios {
		for _, l := range s.libraries {
			if sc.only == nil || slices.Contains(sc.only, l.name) {
				all.Go(func() { t.Run(l.name+"/"+sc.name, func(t *testing.T) { s.pass(t, l, sc.play) }) })
			}
		}
	}
	var first, last uint64
	if _, err := fmt.Sscanf(*seeds, "%d-%d", &first, &last); err != nil || last < first {
		t.Fatalf("-seeds=%s: want A-B, such as 1-20 or 7-7", *seeds)
	}
	slots := make(chan struct{}, 8)
	for seed := first; seed <= last; seed++ {
		slots <- struct{}{}
		all.Go(func() {
			defer func() { <-slots }()
			t.Run(fmt.Sprint("all/drawn-", seed), func(t *testing.T) { s.pass(t, nil, drawn(seed)) })
		})
	}
}

// pass requires that a scenario passes.
func (s *suite) pass(t *testing.T, l *library, play func(*run)) {
	r := &run{suite: s, library: l, cluster: s.shared, stretch: 1}
	err := r.execute(t.Context(), play)
	if c := checkOf(err); c == leaseKept || c == staged {
		// Printed even without -v: if this is common, it is a bug and not a starved machine.
		fmt.Printf("%s: starting again with longer leases after: %v\n", t.Name(), err)
		t.Log(r.lastLines())
		r = &run{suite: s, library: l, cluster: s.shared, stretch: 3}
		err = r.execute(t.Context(), play)
	}
	if err != nil {
		t.Errorf("%v\n%s", err, r.lastLines())
	}
}

func (r *run) tempDir() string {
	dir, err := os.MkdirTemp(r.dir, "")
	r.must(harness, err)
	return dir
}
