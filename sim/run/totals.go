package run

import (
	"fmt"
	"strconv"
	"strings"
	"time"

	"dlm/sim"
)

// Totals sums many results. Their order does not matter, so an interrupted and resumed soak ends with
// the same totals as an uninterrupted one.
type Totals struct {
	Runs    uint64
	Failed  uint64
	Virtual time.Duration
	Steps   uint64
	Counts  map[string]int
	Checks  map[string]int
	Spread  Spread
	Excuses Excuses
	Reach   Reach
}

// Add adds a result.
func (t *Totals) Add(r Result) {
	if t.Counts == nil {
		t.Counts, t.Checks = map[string]int{}, map[string]int{}
	}
	if t.Reach == nil {
		t.Reach = Reach{}
	}
	t.Runs++
	if r.Failure != nil {
		t.Failed++
	}
	t.Virtual += r.Virtual
	t.Steps += r.Steps
	t.Spread.add(r)
	t.Excuses.add(r)
	t.Reach.add(r)
	sum(t.Counts, r.Counts)
	sum(t.Checks, r.Checks)
}

// Unchecked lists the guarantees that were never checked. About twenty runs suffice to check them
// all.
func (t *Totals) Unchecked() []string {
	var missing []string
	for _, number := range sim.Required() {
		if number == "G5 refused" && t.Spread.Changing > 0 && t.Spread.Changing == t.Spread.Runs {
			continue // plans with membership changes corrupt no files
		}
		if t.Checks[number] == 0 {
			missing = append(missing, number)
		}
	}
	return missing
}

func sum(to, from map[string]int) {
	for k, v := range from {
		to[k] += v
	}
}

// Split separates the counts whose names have a prefix from the others, and strips that prefix.
func Split(m map[string]int, prefix string) (with, without map[string]int) {
	with, without = map[string]int{}, map[string]int{}
	for k, v := range m {
		if rest, ok := strings.CutPrefix(k, prefix); ok {
			with[rest] = v
		} else {
			without[k] = v
		}
	}
	return with, without
}

// Tables formats the counts of faults, other events, probes and checks.
func (t *Totals) Tables() string {
	faults, rest := Split(t.Counts, "fault ")
	_, rest = Split(rest, sim.ProbePrefix)
	return Table("faults", faults) + Table("what happened", rest) + t.probeTable() +
		t.Spread.table() + Table("checks", t.Checks)
}

// Range is an inclusive range of seeds.
type Range struct{ First, Last uint64 }

// ParseRange reads "A-B", or "N" for 1-N.
func ParseRange(s string) (Range, error) {
	first, last, both := strings.Cut(s, "-")
	if !both {
		first, last = "1", s
	}
	a, err := strconv.ParseUint(first, 10, 64)
	b, err2 := strconv.ParseUint(last, 10, 64)
	if err != nil || err2 != nil || a < 1 || a > b {
		return Range{}, fmt.Errorf("%q is not a range of seeds: want A-B with 1 <= A <= B, or N for 1-N", s)
	}
	return Range{a, b}, nil
}

func (r Range) String() string { return fmt.Sprintf("%d-%d", r.First, r.Last) }

// Len returns the number of seeds.
func (r Range) Len() uint64 { return r.Last - r.First + 1 }

// Each returns an iterator over the seeds, for Pool.Each.
func (r Range) Each() func() (uint64, bool) {
	seed := r.First
	return func() (uint64, bool) {
		if seed > r.Last || seed == 0 {
			return 0, false
		}
		seed++
		return seed - 1, true
	}
}
