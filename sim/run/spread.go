package run

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"dlm/sim"
	"dlm/sim/internal/fault"
	"dlm/sim/plan"
)

// Spread is the distribution of activity per run. Unlike sums, its medians reveal when a few runs
// account for all the activity.
type Spread struct {
	// Seen has a histogram for each metric: the number of runs with each value.
	Seen map[string]map[int]int
	// Meet counts the runs that combine a server crash, a partition and a lost message.
	Meet int
	Runs int
	// Groups counts the runs of clusters with fixed membership, and Changing those with membership
	// changes.
	Groups, Changing int
}

// metric is a quantity that is counted in each run. Its floor is about half of the median at the time
// it was set, so a median below the floor means that fault injection has been weakened.
type metric struct {
	name  string
	floor int
	of    func(Result) int
}

// randomDrops has its floor only for single servers. Some kinds of cluster plans drop few frames.
const randomDrops = "frames dropped at random"

var metrics = []metric{
	{"events", 1600, func(r Result) int { return int(r.Steps) }},
	{"simulated seconds", 12, func(r Result) int { return int(r.Virtual / time.Second) }},
	{"faults", 8, func(r Result) int {
		faults, _ := Split(r.Counts, "fault ")
		n := 0
		for _, k := range faults {
			n += k
		}
		return n
	}},
	{"grants", 12, func(r Result) int { return r.Counts["lock granted to an actor"] }},
	{"server crashes", 2, crashes},
	{"frames lost", 28, lost},
	{randomDrops, 15, func(r Result) int { return r.Counts["net dropped"] }},
	{
		"frames that came twice", 12,
		func(r Result) int { return r.Counts["net duplicated"] + r.Counts["net late copies"] },
	},
	{"frames that took long", 3, func(r Result) int { return r.Counts["net slow"] }},
	{"probes", 14, func(r Result) int {
		probes, _ := Split(r.Counts, sim.ProbePrefix)
		return len(probes)
	}},
}

// meetFloor is the minimum percentage of runs that combine a crash, a partition and a lost message.
const meetFloor = 25

// The floors apply from floorRuns runs on, and every probe must be hit from probeRuns runs on.
const (
	floorRuns = 200
	probeRuns = 1500
)

func crashes(r Result) int { return r.Counts["server crash"] + r.Counts["power cut"] }
func lost(r Result) int    { return r.Counts["net dropped"] + r.Counts["net eaten by a cut"] }
func cuts(r Result) int {
	return r.Counts["fault "+string(fault.Cut)] + r.Counts["fault "+string(fault.Isolate)]
}

func (s *Spread) add(r Result) {
	if plan.HasSmallDisks(r.Seed) {
		return // the floors are for network faults, of which those plans have few
	}
	if s.Seen == nil {
		s.Seen = map[string]map[int]int{}
		for _, m := range metrics {
			s.Seen[m.name] = map[int]int{}
		}
	}
	s.Runs++
	for _, m := range metrics {
		s.Seen[m.name][m.of(r)]++
	}
	if several, changing := plan.GroupOf(r.Seed); changing {
		s.Changing++
	} else if several {
		s.Groups++
	}
	if crashes(r) > 0 && cuts(r) > 0 && lost(r) > 0 {
		s.Meet++
	}
}

// median returns the smallest value that half of the runs do not exceed.
func (s *Spread) median(name string) int {
	seen := s.Seen[name]
	runs := 0
	for _, v := range slices.Sorted(maps.Keys(seen)) {
		runs += seen[v]
		if 2*runs >= s.Runs {
			return v
		}
	}
	return 0
}

func (s *Spread) meetPercent() int { return 100 * s.Meet / max(s.Runs, 1) }

func (s *Spread) table() string {
	medians := map[string]int{}
	for _, m := range metrics {
		medians[m.name] = s.median(m.name)
	}
	return Table("medians of a run", medians) +
		fmt.Sprintf("crash, cut and loss meet in %d %% of the runs\n", s.meetPercent())
}

// TooTame lists the coverage targets that the runs missed. It is empty if there are too few runs to
// tell.
func (t *Totals) TooTame() []string {
	var low []string
	s := &t.Spread
	if s.Runs >= floorRuns {
		for _, m := range metrics {
			if m.name == randomDrops && s.Groups+s.Changing > 0 {
				continue
			}
			if got := s.median(m.name); got < m.floor {
				low = append(low, fmt.Sprintf("the median of %s in a run is %d, at least %d is wanted",
					m.name, got, m.floor))
			}
		}
		if got := s.meetPercent(); got < meetFloor {
			low = append(low, fmt.Sprintf("crash, cut and loss meet in %d %% of the runs, at least %d %% is wanted",
				got, meetFloor))
		}
	}
	if s.Runs-s.Groups-s.Changing >= probeRuns {
		for _, p := range sim.Probes() {
			if t.Counts[sim.ProbePrefix+p.Name] == 0 {
				low = append(low, fmt.Sprintf("a probe was never met: %s (%s)", p.Name, p.What))
			}
		}
	}
	low = append(low, t.missedSituations(s.Groups, sim.Situations(false))...)
	return append(low, t.missedSituations(s.Changing, sim.Situations(true))...)
}

// missedSituations lists the situations that this many cluster runs should have reached but did not.
func (t *Totals) missedSituations(runs int, situations []sim.Probe) (never []string) {
	for _, p := range situations {
		if runs >= probeRuns && t.Counts[p.Name]+t.Checks[p.Name] == 0 {
			never = append(never, fmt.Sprintf("groups have never met this: %s (%s)", p.Name, p.What))
		}
	}
	return never
}

// probeTable lists the probes, rarest first, to show where coverage is thin.
func (t *Totals) probeTable() string {
	all := sim.Probes()
	slices.SortStableFunc(all, func(a, b sim.Probe) int {
		return t.Counts[sim.ProbePrefix+a.Name] - t.Counts[sim.ProbePrefix+b.Name]
	})
	var b strings.Builder
	fmt.Fprintf(&b, "probes, %d of them, and how often each was met:\n", len(all))
	for _, p := range all {
		fmt.Fprintf(&b, "%9d  %s\n", t.Counts[sim.ProbePrefix+p.Name], p.Name)
	}
	return b.String()
}
