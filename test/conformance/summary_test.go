package conformance

import (
	"flag"
	"fmt"
	"io"
	"os"
	"os/exec"
	"slices"
	"strings"
	"sync"
	"testing"
)

var summary tally

// TestMain prints the verdict, because package testing prints a test's failures after all its cleanups.
func TestMain(m *testing.M) {
	flag.Parse()
	if *describe {
		_ = flag.Set("test.run", "^TestConformance$") // a string flag takes any value
	}
	code := m.Run()
	if *enabled && !*describe {
		code = summary.conclude(os.Stdout, code)
	}
	os.Exit(code)
}

// tally counts the scenarios that -run has selected.
type tally struct {
	rules strings.Builder // the report on an outside driver

	mu     sync.Mutex
	passed int
	failed []string
}

// run is t.Run for a scenario.
func (y *tally) run(t *testing.T, name string, play func(*testing.T)) {
	t.Run(name, func(t *testing.T) {
		t.Cleanup(func() {
			y.mu.Lock()
			defer y.mu.Unlock()
			if t.Failed() {
				y.failed = append(y.failed, name)
			} else if !t.Skipped() {
				y.passed++
			}
		})
		play(t)
	})
}

// conclude takes the exit code of the tests, writes the verdict, and returns the exit code of the run.
func (y *tally) conclude(w io.Writer, code int) int {
	played := y.passed + len(y.failed)
	if played > 0 {
		fmt.Fprint(w, y.rules.String())
	}
	switch {
	case len(y.failed) > 0:
		slices.Sort(y.failed)
		fmt.Fprintf(w, "conformance: FAIL: %d of %d scenarios: %s\n", len(y.failed), played, strings.Join(y.failed, ", "))
	case code != 0:
		fmt.Fprintln(w, "conformance: FAIL: outside the scenarios; see above")
	case played == 0:
		fmt.Fprintln(w, "conformance: FAIL: RUN selects no scenario that these clients can play. "+
			"Write RUN=/CLIENT/SCENARIO, such as /driver/partition; FLAGS=-scenarios lists them")
		return 1
	default:
		fmt.Fprintf(w, "conformance: PASS: %d of %d scenarios\n", y.passed, played)
	}
	return code
}

func TestVerdictComesLast(t *testing.T) {
	for _, c := range []struct {
		tally *tally
		code  int
		want  string
	}{
		{&tally{passed: 2}, 0, "PASS: 2 of 2 scenarios"},
		{&tally{passed: 1, failed: []string{"go/b", "go/a"}}, 1, "FAIL: 2 of 3 scenarios: go/a, go/b"},
		{&tally{passed: 2}, 1, "FAIL: outside the scenarios; see above"},
	} {
		var got strings.Builder
		c.tally.rules.WriteString("rules\n")
		code := c.tally.conclude(&got, c.code)
		if code != c.code || got.String() != "rules\nconformance: "+c.want+"\n" {
			t.Errorf("got %q and exit code %d, want %q and %d", &got, code, c.want, c.code)
		}
	}
}

func TestEmptySelectionFails(t *testing.T) {
	out, err := exec.Command(os.Args[0], "-conformance", "-test.run=^partition$").CombinedOutput()
	if err == nil || !strings.Contains(string(out), "RUN selects no scenario") {
		t.Errorf("got the error %v after:\n%s", err, out)
	}
}
