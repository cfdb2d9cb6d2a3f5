package conformance

// This file runs the driver of -driver, of which the suite knows only what it declares.

import (
	"context"
	"fmt"
	"os"
	"strings"
	"testing"
)

const outsideName = "driver"

func outsideLibrary(t *testing.T, command string) *library {
	dir := absolute(t, root)
	l, err := probeDriver(t.Context(), dir, command)
	if err != nil {
		t.Fatalf("cannot use the driver %#q, started in %s:\n%v\n"+
			`It must answer {"id":1,"op":"capabilities"} with a line such as {"id":1,"capabilities":["stream"]}, `+
			"and flush its output. See test/conformance/README.md.", command, dir, err)
	}
	return l
}

// probeDriver returns a library without a shared driver, so that a crash fails only one scenario.
func probeDriver(ctx context.Context, dir, command string) (*library, error) {
	l := &library{name: outsideName, dir: dir, command: []string{"sh", "-c", command}}
	d, err := startDriver(l)
	if err != nil {
		return nil, err
	}
	defer d.kill()
	l.capability, err = d.capabilities(ctx)
	return l, err
}

// outsideJobs also adds the report to the summary when the test ends.
func (s *suite) outsideJobs(t *testing.T) (jobs []job) {
	rules := readRules(t)
	verdicts := &report{declared: s.outside.capability, outcomes: map[string]error{}}
	t.Cleanup(func() { verdicts.write(&summary.rules, rules) })
	for _, sc := range soloScenarios() {
		_, ordinary := findScenario(scenarios, sc.name)
		wanted := isCited(rules, sc.name) || ordinary && *uncited
		if wanted && sc.appliesTo(s.outside) {
			j := s.outsideJob(sc)
			j.record = func(err error) { verdicts.record(sc.name, err) }
			jobs = append(jobs, j)
		}
	}
	fmt.Printf("The driver's capabilities allow %d scenarios: %s\n", len(jobs), s.outside.names())
	if missing := drawnNeeds &^ s.outside.capability; *uncited && missing != 0 {
		fmt.Println("skipping the drawn faults: they need", missing.names())
	}
	return jobs
}

func (s *suite) outsideJob(sc scenario) job {
	l := *s.outside
	if *leastFeatures {
		l.capability = l.capability&^everyFeature | sc.needs
	}
	return job{name: l.name + "/" + sc.name, library: &l, play: sc.play}
}

func TestProbeDriver(t *testing.T) {
	dir := t.TempDir()
	must(t, os.WriteFile(dir+"/a reply", []byte(`{"id":1,"capabilities":["stream","tls"]}`+"\n"), 0o600))
	l, err := probeDriver(t.Context(), dir, `read line && cat "./a reply"`)
	must(t, err)
	if l.capability != speaksStream|hasTLS {
		t.Errorf("got the capabilities %s", l.names())
	}
	replying := func(line string) string { return "read line; echo '" + line + "'; read line" }
	for command, want := range map[string]string{
		"./missing":                      "./missing",
		"exit 3":                         "exit status 3",
		"echo out of memory >&2; exit 1": "out of memory",
		"cat":                            `either "stream" or "http"`,
		replying("Welcome"):              "`Welcome`, which is not a reply",
		replying(`{"id":7}`):             "no command has the id 7",
		replying(`{"id":1,"capabilities":["steam"]}`):               `unknown capability "steam"`,
		replying(`{"id":1,"error":"other","message":"unknown op"}`): "unknown op",
	} {
		if _, err := probeDriver(t.Context(), dir, command); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: got %v, want %q", command, err, want)
		}
	}
}
