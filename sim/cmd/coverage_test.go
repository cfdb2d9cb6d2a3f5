package main

import (
	"bytes"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"dlm/sim/plan"
	"dlm/sim/run"
)

// finishSoak ends a soak of passing runs that have performed all checks but one, and returns its result.
func finishSoak(t *testing.T, o options, without string) (code int, output string) {
	text, err := os.ReadFile("../run/reach.tsv")
	if err != nil {
		t.Fatal(err)
	}
	reach, err := run.ParseReach(string(text))
	if err != nil {
		t.Fatal(err)
	}
	s, err := resume(o)
	if err != nil {
		t.Fatal(err)
	}
	checks := reach[plan.FamilyOf(o.seeds.First)]
	delete(checks, "runs")
	delete(checks, without)
	for seed := o.seeds.First; seed <= o.seeds.Last; seed++ {
		s.add(run.Result{Seed: seed, Checks: checks})
		if without != "" {
			delete(checks, "G2 excused") // otherwise every run has an excused overlap
		}
	}
	if err := s.save(); err != nil {
		t.Fatal(err)
	}
	var out bytes.Buffer
	return soak(t.Context(), o, &out), out.String()
}

func TestLargeSoakFailsOnGapsInItsCoverage(t *testing.T) {
	for _, c := range []struct {
		first, runs   uint64
		without, says string
	}{
		{1, 200, "G2 stamps", "NEVER CHECKED: G2 stamps\n"},
		{1, 30, "G2 stamps", ""},
		{1, 200, "G5 majority", ""},
		{plan.ThreeServers, 200, "G5 majority", "NEVER CHECKED: G5 majority\n"},
		{1, 100, "G10 quotas", ""}, // too rare for so few runs
		{1, 2000, "G10 quotas", "NEVER CHECKED: G10 quotas\n"},
		{1, 200, "", "TOO LENIENT: 200 of 200 runs have an excused overlap"},
		{1, 30, "", ""},
	} {
		o := planted(t, run.Range{First: c.first, Last: c.first + c.runs - 1})
		code, out := finishSoak(t, o, c.without)
		want, recorded := exitOK, "\tnone\n"
		if c.says != "" {
			want, recorded = exitFailed, "\tcoverage\n"
		}
		ledger, _ := os.ReadFile(o.ledger)
		if code != want || !strings.Contains(out, c.says) || !strings.HasSuffix(string(ledger), recorded) {
			t.Errorf("%+v: exit code %d, want %d:\n%s%s", c, code, want, out, ledger)
		}
	}
}

func TestSoakRecordsTheReachOfItsFamily(t *testing.T) {
	o := planted(t, run.Range{First: 1, Last: 3})
	o.reach = filepath.Join(t.TempDir(), "reach.tsv")
	if err := os.WriteFile(o.reach, []byte("check\tfive\tsingle\r\nG1\t7\t8\r\nruns\t9\t9\r\n"), 0o644); err != nil {
		t.Fatal(err)
	}
	finishSoak(t, o, "G2")
	got, _ := os.ReadFile(o.reach)
	for _, want := range []string{"check\tfive\tsingle\nG1\t7\t3\n", "\nG3\t0\t3\n", "\nruns\t9\t3\n"} {
		if !strings.Contains(string(got), want) {
			t.Errorf("want %q in:\n%s", want, got)
		}
	}
}
