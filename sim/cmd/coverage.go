package main

import (
	"fmt"
	"maps"
	"os"
	"strings"

	"dlm/sim/run"
)

// largeSoak is the number of runs from which a gap in the coverage fails a soak. Fewer runs serve to
// repeat particular seeds, which need not be typical.
const largeSoak = 100

// coverageGaps describes why the runs prove too little, even if all have passed.
func coverageGaps(t *run.Totals) (gaps []string) {
	if missing := t.Unreached(); len(missing) > 0 {
		gaps = append(gaps, "NEVER CHECKED: "+strings.Join(missing, ", "))
	}
	for _, excess := range t.TooLenient() {
		gaps = append(gaps, "TOO LENIENT: "+excess)
	}
	return gaps
}

func failsByCoverage(t *run.Totals) bool { return t.Runs >= largeSoak && len(coverageGaps(t)) > 0 }

// recordReach replaces the columns of a soak's families in a file like sim/run/reach.tsv.
func recordReach(file string, t *run.Totals) error {
	text, err := os.ReadFile(file)
	if err != nil {
		return err
	}
	reach, err := run.ParseReach(string(text))
	if err != nil {
		return fmt.Errorf("%s: %w", file, err)
	}
	maps.Copy(reach, t.Reach)
	return run.WriteWhole(file, []byte(reach.String()))
}
