package run

import (
	"strings"
	"testing"
)

func TestTooLenient(t *testing.T) {
	judged := Result{Checks: map[string]int{"L5": 2}}
	for _, c := range []struct {
		want    string
		excused Result
		most    int // of 100 runs
	}{
		{"7 of 100 runs end before the final checks", Result{}, 6},
		{"30 of 100 runs have an excused overlap of holders", Result{Checks: map[string]int{"L5": 2, "G2 excused": 100}}, 29},
	} {
		for n, want := range map[int]string{c.most: "", c.most + 1: c.want} {
			var all Totals
			for range n {
				all.Add(c.excused)
			}
			for range 100 - n {
				all.Add(judged)
			}
			got, _, _ := strings.Cut(strings.Join(all.TooLenient(), "; "), ", at most")
			if got != want {
				t.Errorf("with %d such runs: %q, want %q", n, got, want)
			}
		}
	}
}
