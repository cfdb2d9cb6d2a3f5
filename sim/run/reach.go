package run

import (
	_ "embed"
	"fmt"
	"maps"
	"math"
	"slices"
	"strconv"
	"strings"

	"dlm/sim/plan"
)

// Reach says for each family of seeds how many runs have performed each check. The key allRuns has
// the number of its runs.
type Reach map[string]map[string]int

const allRuns = "runs"

// recordedReach is from earlier soaks. It says what a soak of each family can be expected to check.
//
//go:embed reach.tsv
var recordedReach string

// maxMissChance is the probability below which a check that never ran is a finding, and not chance.
const maxMissChance = 1e-7

func (r Reach) add(result Result) {
	family := plan.FamilyOf(result.Seed)
	if r[family] == nil {
		r[family] = map[string]int{}
	}
	r[family][allRuns]++
	for check, times := range result.Checks {
		if times > 0 {
			r[family][check]++
		}
	}
}

// Unreached lists the checks that never ran, although so many runs of their family should reach them.
func (t *Totals) Unreached() []string {
	recorded, err := ParseReach(recordedReach)
	if err != nil {
		return []string{"reach.tsv is unreadable: " + err.Error()}
	}
	return t.Reach.lacking(recorded)
}

func (r Reach) lacking(recorded Reach) (checks []string) {
	for family, now := range r {
		before := recorded[family]
		// If both samples are alike, each run that performs a check is a recorded one with this chance.
		share := float64(before[allRuns]) / float64(before[allRuns]+now[allRuns])
		for check, runs := range before {
			if now[check] == 0 && math.Pow(share, float64(runs)) < maxMissChance {
				checks = append(checks, check)
			}
		}
	}
	slices.Sort(checks)
	return slices.Compact(checks)
}

// ParseReach is the inverse of Reach.String.
func ParseReach(text string) (Reach, error) {
	lines := strings.Split(strings.TrimSpace(text), "\n")
	families := strings.Split(strings.TrimSpace(lines[0]), "\t")[1:]
	r := Reach{}
	for _, family := range families {
		r[family] = map[string]int{}
	}
	for _, line := range lines[1:] {
		fields := strings.Split(strings.TrimSpace(line), "\t")
		if len(fields) != 1+len(families) {
			return nil, fmt.Errorf("want a check and %d numbers, separated by tabs: %q", len(families), line)
		}
		for i, family := range families {
			runs, err := strconv.Atoi(fields[1+i])
			if err != nil {
				return nil, fmt.Errorf("%q: %w", line, err)
			}
			r[family][fields[0]] = runs
		}
	}
	return r, nil
}

// String returns a tab-separated table, with a row for each check and a column for each family.
func (r Reach) String() string {
	families := slices.Sorted(maps.Keys(r))
	rows := map[string]int{}
	for _, family := range families {
		maps.Copy(rows, r[family])
	}
	var b strings.Builder
	fmt.Fprintf(&b, "check\t%s\n", strings.Join(families, "\t"))
	for _, check := range slices.Sorted(maps.Keys(rows)) {
		b.WriteString(check)
		for _, family := range families {
			fmt.Fprintf(&b, "\t%d", r[family][check])
		}
		b.WriteString("\n")
	}
	return b.String()
}
