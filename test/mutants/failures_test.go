package main

import (
	"bytes"
	"encoding/json"
	"fmt"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"dlm/test/kit/gobuild"
	"dlm/test/kit/testsize"
)

// harness is a tree of packages that judge the product.
type harness struct {
	dir    string
	report reporting
	// kills reports whether a mutant is one that this harness has to notice.
	kills func(*mutant) bool
	// mustName reports whether such a mutant has to name one of the harness's failures.
	mustName func(*mutant) bool
}

var harnesses = []harness{
	{
		dir:      "sim",
		report:   reporting{methods: []string{"Fail"}, formatArg: 1},
		kills:    func(m *mutant) bool { return m.test == nil || m.test.pkg == "./sim" },
		mustName: func(m *mutant) bool { return m.test == nil && m.says != "" },
	},
	{
		dir:      "test/wholecluster",
		report:   reporting{methods: []string{"fail", "failLocked"}, receiver: "ledger"},
		kills:    func(m *mutant) bool { return m.test != nil && m.test.pkg == "./test/wholecluster" },
		mustName: func(m *mutant) bool { return m.says.parts()[0] != crash },
	},
}

const (
	// triggerTests selects the tests that make a checker fail. Each passes the checker's text to
	// t.Attr, with the key triggerKey.
	triggerTests = "Rejects"
	triggerKey   = "failure"
	// crash is what test/wholecluster says of a panic, for which it needs no checker.
	crash = "the process failed"
)

// TestEveryFailureIsTriggered requires for each failure that a harness can report either a mutant
// whose Says names it, or a test that makes the harness report it. It runs those tests.
func TestEveryFailureIsTriggered(t *testing.T) {
	testsize.Slow(t)
	root, err := filepath.Abs("../..")
	if err != nil {
		t.Fatal(err)
	}
	mutants, err := load(filepath.Join(root, "test/mutants/patches"))
	if err != nil {
		t.Fatal(err)
	}
	for _, h := range harnesses {
		t.Run(h.dir, func(t *testing.T) {
			source, err := readSource(root, h.dir, h.report)
			if err != nil {
				t.Fatal(err)
			}
			c := h.cover(source.failures, mutants, runTriggers(t, root, source.triggerPackages))
			for _, gap := range c.gaps {
				t.Error(gap)
			}
			t.Logf("%d failures: %d have a mutant, and %d have a test", len(source.failures), len(c.byMutant), len(c.byTest))
		})
	}
}

// coverage says what triggers the failures of a harness.
type coverage struct {
	byMutant, byTest map[*failure]bool
	gaps             []string
}

// cover matches the failures with the mutants' headers, and with the texts that tests have produced.
func (h harness) cover(all failures, mutants []mutant, texts []string) coverage {
	c := coverage{byMutant: map[*failure]bool{}, byTest: map[*failure]bool{}}
	for i := range mutants {
		m := &mutants[i]
		if !h.kills(m) {
			continue
		}
		if named := all.namedBy(m.says); len(named) == 1 {
			c.byMutant[named[0]] = true
		} else if h.mustName(m) {
			c.addGap("mutant %s: Says must quote exactly one failure, but %q fits %v", m.name, m.says, named)
		}
	}
	for _, text := range texts {
		if f := all.origin(text); f != nil {
			c.byTest[f] = true
		}
	}
	for i, f := range all {
		twin := slices.IndexFunc(all[:i], func(other *failure) bool { return other.format == f.format })
		switch {
		case twin >= 0:
			c.addGap("%v has the same text as %v: reword one", f, all[twin])
		case !c.byMutant[f] && !c.byTest[f]:
			c.addGap("%v: no mutant and no test triggers %q (see CONTRIBUTING.md)", f, f.format)
		}
	}
	return c
}

func (c *coverage) addGap(format string, args ...any) {
	c.gaps = append(c.gaps, fmt.Sprintf(format, args...))
}

// runTriggers returns the texts of the failures that the packages' tests trigger.
func runTriggers(t *testing.T, root string, packages []string) (texts []string) {
	gobuild.Command{Dir: root, Flags: []string{"-test"}}.Track(t, packages...)
	args := append([]string{"test", "-json", "-vet=off", "-short", "-run", triggerTests}, packages...)
	cmd := exec.CommandContext(t.Context(), "go", args...)
	cmd.Dir = root
	out, runErr := cmd.Output()
	var printed strings.Builder
	for events := json.NewDecoder(bytes.NewReader(out)); events.More(); {
		var e struct{ Action, Key, Value, Output string }
		if err := events.Decode(&e); err != nil {
			t.Fatal(err)
		}
		if e.Action == "attr" && e.Key == triggerKey {
			texts = append(texts, e.Value)
		}
		printed.WriteString(e.Output)
	}
	if runErr != nil {
		t.Fatalf("%v: %v\n%s", cmd, runErr, tail(printed.String(), 40))
	}
	return texts
}

func TestCoverFindsGaps(t *testing.T) {
	h, killer := harnesses[1], &selfTest{pkg: "./test/wholecluster"}
	lost := []string{"lock lost: %s", "lock lost: %s, at %.1f%% load"}
	for _, c := range []struct {
		name    string
		formats []string
		says    []quote
		texts   []string
		want    string // a part of the only gap
	}{
		{name: "two tests", formats: lost, texts: []string{"lock lost: a", "lock lost: a, at 2.0% load"}},
		{name: "a test and a mutant", formats: lost, texts: []string{"lock lost: a"}, says: []quote{"lost ... b ... load"}},
		{name: "a text counts once", formats: lost, texts: []string{"lock lost: a, at 2.0% load"}, want: "line 1: no mutant"},
		{name: "another text", formats: lost[:1], texts: []string{"no lock lost: a"}, want: "line 1: no mutant"},
		{name: "a silent mutant", says: []quote{""}, want: "exactly one"},
		{name: "a vague mutant", formats: lost, texts: []string{"lock lost: a"}, says: []quote{"load", "lost"}, want: "exactly one"},
		{name: "a stale mutant", formats: lost[:1], says: []quote{"lost", "gone"}, want: "exactly one"},
		{name: "a crash", says: []quote{crash + " ... nil map"}},
		{name: "twins", formats: []string{"lost", "lost"}, texts: []string{"lost"}, want: "same text"},
	} {
		var all failures
		for i, format := range c.formats {
			all = append(all, newFailure(fmt.Sprint("line ", i+1), format))
		}
		var mutants []mutant
		for _, says := range c.says {
			mutants = append(mutants, mutant{test: killer, says: says})
		}
		gaps := h.cover(all, mutants, c.texts).gaps
		if len(gaps) != min(len(c.want), 1) || !strings.Contains(strings.Join(gaps, ""), c.want) {
			t.Errorf("%s: the gaps are %q, want %q", c.name, gaps, c.want)
		}
	}
}
