package conformance

import (
	"flag"
	"fmt"
	"os"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"dlm/test/conformance/proxy"
)

var (
	enabled     = flag.Bool("conformance", false, "run the suite, which needs Python, Node, Maven and a C compiler")
	long        = flag.Bool("long", false, "hold 5,000 locks for a minute, add the slower checks, and print measurements")
	seeds       = flag.String("seeds", "1-2", "the seeds of the drawn faults, as A-B")
	clients     = flag.String("clients", "go,python,asyncio,gevent,eventlet,typescript,bun,deno,java", "the clients to test")
	released    = flag.String("libraries", "", "test the Python, TypeScript and Java libraries of this release, such as 0.3, instead of today's")
	outcomes    = flag.String("outcomes", "", "give each scenario one attempt, and append its name and failure to this file")
	seedsAtOnce = flag.Int("at-once", 3, "how many seeds run at the same time")
	traceLines  = flag.Int("trace", 60, "the number of commands, replies and faults to print after a failure")
)

// scenario is a script that ends with every lock released.
type scenario struct {
	name string
	play func(*run)
	only []string // the libraries and variants that it applies to; nil for all libraries
}

var (
	python     = []string{"python", "asyncio"}
	eventLoops = []string{"asyncio", "typescript"}
	overHTTP   = namesWith(speaksHTTP)
	managed    = namesWith(managesSessions)
	overStream = slices.DeleteFunc(slices.Clone(everyLibrary), func(name string) bool { return slices.Contains(overHTTP, name) })
	java       = []string{"java"}
	green      = []string{"gevent", "eventlet"}
	fakes      = []string{"python-fake", "asyncio-fake", "typescript-fake"}
	runtimes   = []string{"bun", "deno"}
	// withoutFaults is for the scenarios that need no network.
	withoutFaults = slices.Concat(everyLibrary, green, runtimes, fakes)
	everyRuntime  = slices.Concat(everyLibrary, runtimes)
	// engines is for costly scenarios in which the two Python APIs run the same code.
	engines = []string{"go", "python", "typescript", "java"}
)

// scenarios run once for each library. The slowest come first.
var scenarios = []scenario{
	{"200-locks", manyLocks, []string{"go"}},
	{"long-wait", longWait, nil},
	{"gil-within-lease", blockedWithinLease(true), python},
	{"loop-blocked-within-lease", blockedWithinLease(false), []string{"typescript"}},
	{"loop-blocked-keeps-lock", renewsWhileBlocked, append([]string{"asyncio"}, green...)},
	{"expired-and-refused", expiredAndRefused, engines},
	{"expired-and-revoked", expiredAndRevoked, engines},
	{"expired-and-in-doubt", expiredAndInDoubt, []string{"python", "typescript", "java"}},
	{"blocked-log", blockedLog, slices.Concat(python, green, java)},
	{"frozen-behind-balancer", frozenBehindBalancer, managed},
	{"outage", outage, engines},
	{"at-least-after-crash", atLeastAfterCrash, engines},
	{"at-least-after-exit", atLeastAfterExit, engines},
	{"lost-leader", lostLeader, managed},
	{"busy-threads", busyThreads, slices.Concat(python, java)},
	{"slow-servers", slowServers, managed},
	{"crowded-semaphore", crowdedSemaphore, managed},
	{"interrupted", interrupted, []string{"python", "java"}},
	{"close-under-work", closeUnderWork, slices.Concat(managed, green, fakes)},
	{"revoke-under-work", revokeUnderWork, slices.Concat(managed, fakes)},
	{"revoked-session", revokedSession, managed},
	{"closed-without-release", closedWithoutRelease, slices.Concat(namesWith(endsHoldsOnClose), fakes)},
	{"hold-limit", holdLimit, slices.Concat(managed, fakes)},
	{"early-notice", earlyNotice, engines},
	{"early-loss", earlyLoss, nil},
	{"left-to-hold-limit", leftToHoldLimit, managed},
	{"proxy-responses", proxyResponses, overHTTP},
	{"refused-release", refusedRelease, managed},
	{"name-outage", nameOutage, []string{"python", "typescript", "java"}},
	{"frozen-clock", frozenClock, []string{"python", "typescript"}},
	{"idle-client", idleClient, overHTTP},
	{"dead-waiter", deadWaiter, overHTTP},
	{"faults-in-renew", eachFault(proxy.Renew), nil},
	{"faults-in-acquire", eachFault(proxy.Acquire), nil},
	{"faults-in-open", eachFault(proxy.Open), nil},
	{"faults-in-append", eachFault(proxy.Append), nil},
	{"faults-in-close", eachFault(proxy.Close), nil},
	{"background-faults", backgroundFaults, nil},
	{"background-faults-in-try", backgroundFaultsInTry, nil},
	{"background-overtaken", backgroundOvertaken, everyRuntime},
	{"background-close", backgroundClose, nil},
	{"background-exit", backgroundExit, slices.Concat(overHTTP, runtimes)},
	{"background-shares", backgroundShares, slices.Concat(everyRuntime, green)},
	{"background-release", backgroundRelease, withoutFaults},
	{"background-order", backgroundOrder, withoutFaults},
	{"full-window", fullWindow, overStream},
	{"lost-notice", lostNotice, overStream},
	{"repeated-grant", repeatedGrant, overStream},
	{"unanswered-extend", unansweredExtend, overStream},
	{"other-cluster", otherCluster, overStream},
	{"short-wait", shortWait, java},
	{"overtaken-grant", overtakenGrant, overStream},
	{"last-writes", lastWrites, java},
	{"clock-jump", clockJump, java},
	{"other-name", otherName, java},
	{"late-rollback", alone(lateRollback), overStream},
	{"cancellation", cancellation, nil},
	{"late-renewal", lateRenewal, nil},
	{"revocation", revocation, everyRuntime},
	{"partition", partition, everyRuntime},
	{"paused-holder", pausedHolder, nil},
	{"paused-waiter", pausedWaiter, nil},
	{"gil-past-lease", blockedPastLease(true), python},
	{"loop-blocked-past-lease", blockedPastLease(false), eventLoops},
	{"fork", fork, python},
	{"suspend", suspend, namesWith(callsLibc)},
	{"at-least", atLeast, withoutFaults},
	{"at-least-after-close", atLeastAfterClose, withoutFaults},
	{"exclusive", exclusiveLock, withoutFaults},
	{"shared", sharedLock, withoutFaults},
	{"semaphore", semaphore, withoutFaults},
	{"slots", slots, withoutFaults},
	{"pool", changedPool, withoutFaults},
	{"semaphore-in-pool", semaphoreInPool, nil},
	{"queue-order", queueOrder, nil},
	{"election", election, withoutFaults},
	{"fenced-append", fencedAppend, nil},
	{"own-queue", ownQueue, slices.Concat(managed, fakes)},
	{"shared-object", sharedObject, slices.Concat(python, green, fakes[:2])},
	{"moved-blocks", movedBlocks, python},
	{"bounded-pool", boundedPool, slices.Concat(python, fakes[:2])},
	{"bad-input", badInput, slices.Concat(managed, fakes)},
	{"lost-on-demand", lostOnDemand, fakes},
}

// callScenarios are like those, for the libraries that have their calls: see hasCalls.
var callScenarios = []scenario{
	{"appends-under-faults", appendsUnderFaults, namesWith(ordersWrites)},
	{"extend", extend, slices.Concat(everyLibrary, fakes)},
	{"several-lose-one", severalLoseOne, slices.Concat(everyLibrary, fakes)},
	{"several-cancelled", severalCancelled, nil},
	{"large-file", largeFile, slices.Concat(everyRuntime, green)},
	{"appends-share", appendsShare, slices.Concat(namesWith(ordersWrites), runtimes)},
	{"concurrent-appends", concurrentAppends, withoutFaults},
	{"several-locks", severalLocks, withoutFaults},
	{"several-in-any-order", severalInAnyOrder, withoutFaults},
	{"lookup-and-check", lookupAndCheck, withoutFaults},
	{"files", files, withoutFaults},
}

// longScenarios are left out of the quick run.
var longScenarios = []scenario{
	{"200-locks", manyLocks, managed},
}

// measurements run once with all libraries, in the long run. Select them alone to get useful times.
var measurements = []scenario{
	{"waiters-after-kill", waiterFailover(syscall.SIGKILL), nil},
	{"waiters-after-freeze", waiterFailover(syscall.SIGSTOP), nil},
}

// jointScenarios run once, with all libraries.
var jointScenarios = []scenario{
	{"thousands", thousands, nil},
	{"rolling-upgrade", rollingUpgrade, nil},
	{"leader-frozen", failover(syscall.SIGSTOP), nil},
	{"leader-killed", failover(syscall.SIGKILL), nil},
	{"security", security, nil},
	{"renamed-token", renamedToken, nil},
	{"old-server", oldServer, nil},
	{"without-batches", withoutEndings(func(r *run) string { return r.previousServer }), nil},
	{"without-endings", withoutEndings(func(r *run) string { return r.serverWithoutEndings }), nil},
	{"rollback", rollback, nil},
	{"session-limit", sessionLimit, nil},
	{"files-in-failover", filesInFailover, nil},
	{"appends-at-the-limit", appendsAtTheLimit, nil},
	{"many-files", manyFiles, nil},
}

// job is a scenario for one library or all of them, with the outcome that it must have.
type job struct {
	name    string
	library *library
	play    func(*run)
	want    check // "" for a library that is not broken
}

// TestConformance lets the scenarios overlap, because they mostly wait. Their beginnings take most
// of the CPU time, so only a few begin at once, and a slow machine gets them at a slower pace.
func TestConformance(t *testing.T) {
	s := newSuite(t)
	var all sync.WaitGroup
	defer all.Wait()
	beginning, running := make(chan struct{}, 3), make(chan struct{}, *seedsAtOnce)
	launch := func(j job, done func()) {
		beginning <- struct{}{}
		underWay := sync.OnceFunc(func() { <-beginning })
		all.Go(func() {
			defer done()
			defer underWay()
			t.Run(j.name, func(t *testing.T) { s.perform(t, j, underWay) })
		})
	}
	for _, j := range s.jobs(t) {
		launch(j, func() {})
	}
	all.Go(func() { s.testInstallation(t) })
	for seed := s.firstSeed; seed <= s.lastSeed; seed++ {
		running <- struct{}{} // these are busy throughout
		launch(job{name: fmt.Sprint("all/drawn-", seed), play: drawn(seed)}, func() { <-running })
	}
}

func (s *suite) jobs(t *testing.T) (jobs []job) {
	joint, selected := jointScenarios, scenarios
	if *long {
		joint, selected = slices.Concat(joint, measurements), slices.Concat(longScenarios, selected)
	}
	servers := map[string]string{
		"old-server": s.oldServer, "rolling-upgrade": s.previousServer,
		"without-batches": s.previousServer, "without-endings": s.serverWithoutEndings,
	}
	for _, sc := range joint {
		if server, needed := servers[sc.name]; needed && server == "" {
			fmt.Printf("skipping %s: -short, or this clone lacks the release's commit (git fetch --unshallow gets it)\n", sc.name)
			continue
		}
		jobs = append(jobs, job{name: "all/" + sc.name, play: sc.play})
	}
	for i, sc := range slices.Concat(selected, callScenarios) {
		for _, l := range slices.Concat(s.libraries, s.variants) {
			if strings.HasPrefix(sc.name, "background-") && !s.releasesInBackground(l) {
				continue
			}
			if sc.name == "pool" && s.isOfRelease(l, "0.3", "0.4", "0.5", "0.6") {
				continue
			}
			if strings.HasPrefix(sc.name, "expired-") && s.isOfRelease(l, "0.3", "0.4", "0.5", "0.6", "0.7") {
				continue
			}
			if i >= len(selected) && !s.hasCalls(l) {
				continue
			}
			if slices.Contains(sc.only, l.name) || sc.only == nil && slices.Contains(s.libraries, l) {
				jobs = append(jobs, job{name: l.name + "/" + sc.name, library: l, play: sc.play})
			}
		}
	}
	if *released != "" || testing.Short() {
		return jobs
	}
	for _, b := range bugs {
		if slices.Contains(strings.Split(*clients, ","), b.library) && (b.library != "go" || *long) {
			jobs = append(jobs, job{b.library + "/broken-" + b.name, s.plant(t, b), b.play, b.check})
		}
	}
	return jobs
}

// perform runs a job, and repeats it with longer leases if a starved machine may explain the outcome.
// Such a machine can also miss the short overlap that a broken client causes.
func (s *suite) perform(t *testing.T, j job, underWay func()) {
	for stretch := time.Duration(1); ; stretch *= 2 {
		r := &run{suite: s, library: j.library, cluster: s.shared, stretch: stretch, underWay: underWay, awaited: j.want}
		err := r.execute(t.Context(), j.play)
		got := checkOf(err)
		if *outcomes != "" {
			recordOutcome(t, j.name, err)
		}
		switch {
		case err == nil && j.want == "":
			return
		case j.want != "" && got == j.want:
			t.Log("caught:", err)
			return
		case err == nil:
			err = fmt.Errorf("the broken client passed, but should fail %q", j.want)
		}
		lastAttempt := stretch == 4 || *outcomes != "" // in a comparison, a longer lease would hide a regression
		if lastAttempt || j.want == "" && !slices.Contains([]check{leaseKept, noLoss, staged}, got) {
			t.Fatalf("%v\n%s", err, r.lastLines())
		}
		// If this line is common on an idle machine, it shows a bug.
		fmt.Printf("%s: starting again with longer leases after: %v\n", t.Name(), err)
		t.Log(r.lastLines())
	}
}

// recordOutcome writes a line for scripts/regressions: the name, a tab, and the failure if there is one.
func recordOutcome(t *testing.T, name string, failure error) {
	text := ""
	if failure != nil {
		text = strings.Join(strings.Fields(failure.Error()), " ")
	}
	file, err := os.OpenFile(*outcomes, os.O_WRONLY|os.O_APPEND|os.O_CREATE, 0o644)
	must(t, err)
	defer file.Close()
	_, err = fmt.Fprintf(file, "%s\t%s\n", name, text)
	must(t, err)
}

func (r *run) tempDir() string {
	dir, err := os.MkdirTemp(r.dir, "")
	r.must(harness, err)
	return dir
}
