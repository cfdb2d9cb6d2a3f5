package conformance

import (
	"flag"
	"fmt"
	"os"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"
)

var (
	enabled         = flag.Bool("conformance", false, "run the suite, which needs Python, Node, Maven and a C compiler")
	describe        = flag.Bool("scenarios", false, "list what each scenario does, and run none")
	long            = flag.Bool("long", false, "hold 5,000 locks for a minute, add the slower checks, and print measurements")
	seeds           = flag.String("seeds", "1-2", "the seeds of the drawn faults, as A-B")
	clients         = flag.String("clients", "go,python,asyncio,gevent,eventlet,typescript,bun,deno,java", "the clients to test")
	outside         = flag.String("driver", "", "judge the driver that this shell command starts, and no other client unless -clients is set")
	uncited         = flag.Bool("uncited", false, "give -driver also the scenarios that no rule of the protocol cites, and the drawn faults")
	leastFeatures   = flag.Bool("least-features", false, "let each scenario use only those features of -driver that it needs")
	released        = flag.String("libraries", "", "test the libraries of this release, such as 0.12, instead of today's")
	releasedServers = flag.String("servers", "", "use the servers of this release, such as 0.12, instead of today's")
	outcomes        = flag.String("outcomes", "", "give each scenario one attempt, and append its name and failure to this file")
	seedsAtOnce     = flag.Int("at-once", 3, "how many seeds run at the same time")
	traceLines      = flag.Int("trace", 60, "the number of commands, replies and faults to print after a failure")
)

// job is a scenario for one library or all of them, with the outcome that it must have.
type job struct {
	name    string
	library *library
	play    func(*run)
	want    check       // "" for a library that is not broken
	record  func(error) // takes the outcome, if set
}

// TestConformance lets the scenarios overlap, because they mostly wait. Their beginnings take most
// of the CPU time, so only a few begin at once, and a slow machine gets them at a slower pace.
func TestConformance(t *testing.T) {
	if *describe {
		listScenarios(t, os.Stdout)
		return
	}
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
			summary.run(t, j.name, func(t *testing.T) { s.perform(t, j, underWay) })
		})
	}
	var jobs []job
	if len(s.runtimes()) > 0 {
		jobs = s.jobs(t)
	}
	if s.outside != nil {
		jobs = append(jobs, s.outsideJobs(t)...)
	}
	for _, j := range jobs {
		launch(j, func() {})
	}
	all.Go(func() { s.testInstallation(t) })
	for seed := s.firstSeed; seed <= s.lastSeed; seed++ {
		for _, j := range s.drawnJobs(seed) {
			running <- struct{}{} // these are busy throughout
			launch(j, func() { <-running })
		}
	}
}

func (s *suite) drawnJobs(seed uint64) (jobs []job) {
	name := fmt.Sprint("drawn-", seed)
	if len(s.runtimes()) > 0 {
		jobs = append(jobs, job{name: "all/" + name, play: drawn(seed)})
	}
	if s.outside != nil && *uncited && s.outside.has(drawnNeeds) {
		jobs = append(jobs, s.outsideJob(scenario{name: name, play: alone(drawn(seed)), needs: drawnNeeds}))
	}
	return jobs
}

func (s *suite) jobs(t *testing.T) (jobs []job) {
	joint, selected := jointScenarios, scenarios
	if *long {
		joint, selected = slices.Concat(joint, measurements), slices.Concat(longScenarios, selected)
	}
	for _, sc := range joint {
		if (sc.name == "without-comparisons" || sc.name == "rolling-upgrade") && s.previousServer == "" {
			fmt.Printf("skipping %s: this clone lacks the last release's commit (git fetch --unshallow gets it)\n", sc.name)
			continue
		}
		if sc.needs.has(hasFleets) && len(s.librariesWith(sc.needs)) == 0 {
			continue
		}
		jobs = append(jobs, job{name: "all/" + sc.name, play: sc.play})
	}
	for _, sc := range selected {
		for _, l := range slices.Concat(s.libraries, s.variants) {
			if sc.appliesTo(l) {
				jobs = append(jobs, job{name: l.name + "/" + sc.name, library: l, play: sc.play})
			}
		}
	}
	if *released != "" || testing.Short() {
		return jobs
	}
	return append(jobs, s.brokenJobs(t)...)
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
		if j.record != nil {
			j.record(err)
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
