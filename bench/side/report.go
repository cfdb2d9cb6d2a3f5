package side

import (
	"fmt"
	"slices"
	"strings"
	"time"
)

// Report is everything that the manual publishes: all Parts, of one commit on one machine,
// except for a part that stands alone.
type Report struct {
	Stamps                []Stamp // in the order of Parts
	One, Three, Libraries Results
	OneCore, ThreeTLS     Results
	Journal               Results // may be empty
	Latencies             Latencies
	Failovers             Failovers
	Restarts              Restarts
	Overload, Sizing      Fleets
	Java                  Results // of a run of its own; may be empty
}

// sections are those that a single comparison does not have.
func (r *Report) sections() []section {
	return []section{
		{"headline", r.headline() + headlineLegend},
		{"background", r.One.usable().subset(Background()).rates()},
		{"core", r.OneCore.Summary()},
		{"journal", r.journal()},
		{"three", r.Three.Summary()},
		{"tls", r.ThreeTLS.Summary()},
		{"latency", r.Latencies.Table()},
		{"libraries", r.Libraries.usable().libraries()},
		{"failover", r.Failovers.table()},
		{"restart", r.Restarts.Table() + r.origin("restart")},
		{"overload", r.Overload.overload()},
		{"sizing", r.Sizing.SizingTables() + r.origin("sizing")},
		{"machine", r.machine()},
	}
}

const headlineLegend = `
A pair is one lock and its release. The figures are medians from one small machine, and every service syncs each write to
disk. A ratio above 1 means that dlm is faster than the best other figure in its row. [Benchmarks](docs/benchmarks.md) has
the ranges, the method, and the other libraries.
`

// headline is the README's table. Its rows are fixed, whoever wins them. The figures of a row come
// from the same rounds.
func (r *Report) headline() string {
	table := header(1, "", "dlm", "etcd", "best of the others", "dlm vs. the best")
	table += r.One.headlineRow("one caller", "pairs-1")
	table += r.One.headlineRow("64 clients with a connection each", "clients-64")
	table += r.One.headlineRow("8 clients with a connection each, one lock", "handoff-clients-8")
	table += r.Three.headlineRow("three servers, 64 callers that share a client", "pairs-64")
	if rtts := r.Failovers.rtts(); len(rtts) > 0 {
		table += r.Failovers.headlineRow("frozen", rtts[0]) // the slower failover
	}
	return table
}

// headlineRow compares two pauses. Their samples are not paired, so any overlap counts as noise.
func (f Failovers) headlineRow(failure string, rtt time.Duration) string {
	what := fmt.Sprintf("ms without grants: three servers, leader %s, RTT of %d ms", failure, rtt.Milliseconds())
	ours, _ := f.pause("dlm", failure, rtt)
	etcd, _ := f.pause("etcd", failure, rtt)
	advantage := divide(whole(etcd.Median), whole(ours.Median), etcd.Least/ours.Most, etcd.Most/ours.Least)
	return row(what, whole(ours.Median), whole(etcd.Median), "-", advantage.String())
}

// headlineRow compares with clients that an application can use, of services that sync every write.
// It is empty if the workload was not measured.
func (r *Results) headlineRow(what, workload string) string {
	if len(r.subset([]string{workload}).Cells) == 0 {
		return ""
	}
	unit, of := throughput(workload)
	etcd := strings.Replace(r.ours(), "dlm", "etcd", 1)
	usable := r.usable().without("redis-memory")
	others := "-"
	rival := r.rival(workload, r.usable().without(etcd, "redis-memory"), of, false)
	if rival.Name != "" {
		others = fmt.Sprintf("%s (%s)", r.median(workload, rival.Name, of, false), rival.Title)
	}
	advantage := r.advantage(workload, r.rival(workload, usable, of, false).Name, of, false).String()
	return row(unit+": "+what, r.median(workload, r.ours(), of, false), r.median(workload, etcd, of, false), others, advantage)
}

// separate reports whether a stamp is of another run than the report as a whole.
func (r *Report) separate(s Stamp) bool { return !s.sameRun(r.Stamps[0]) }

// origin says how a part was measured, if machine does not.
func (r *Report) origin(part string) string {
	s := r.Stamps[slices.IndexFunc(Parts, func(p Part) bool { return p.Name == part })]
	if !r.separate(s) {
		return ""
	}
	var b strings.Builder
	if err := s.Publishable(); err != nil {
		fmt.Fprintf(&b, "\n**These figures are only a trial: %v.**\n", err)
	}
	m := s.Machine
	fmt.Fprintf(&b, "\nMeasured separately by `make bench-all PARTS=%s` on %s, with dlm %s and %s.\n",
		part, s.Began.Format("2 January 2006"), s.Version, m.Go)
	fmt.Fprintf(&b, "The machine: %s, %d cores, %d GB, %s, %s.\n", m.CPU, m.Cores, m.MemoryGB, m.Kernel, m.FileSystem)
	fmt.Fprintf(&b, "Syncing 4 KiB took %s µs. Other processes used %.2f cores, and the host withheld %.2f.\n",
		whole(s.Sync), s.Others, s.Stolen)
	return b.String()
}

// machine describes the run, the hardware, and how idle it was.
func (r *Report) machine() string {
	var b strings.Builder
	together := slices.DeleteFunc(slices.Clone(r.Stamps), r.separate)
	first := slices.MinFunc(together, func(a, b Stamp) int { return a.Began.Compare(b.Began) })
	if err := first.Publishable(); err != nil {
		fmt.Fprintf(&b, "**These figures are only a trial: %v.**\n\n", err)
	}
	m, s := first.Machine, r.One.Settings
	fmt.Fprintf(&b, "Measured on %s, with dlm %s and %s.\n", first.Began.Format("2 January 2006"), first.Version, m.Go)
	fmt.Fprintf(&b, "The machine: %s, %d cores, %d GB, %s, %s.\n", m.CPU, m.Cores, m.MemoryGB, m.Kernel, m.FileSystem)
	fmt.Fprintf(&b, "In each round, a rate is measured for %s s, after a warm-up.\n\n", trim(s.Seconds))
	b.WriteString(header(1, "part", "rounds", "µs to sync 4 KiB"))
	rounds := map[string]int{
		"one": s.Rounds, "three": r.Three.Settings.Rounds, "libraries": r.Libraries.Settings.Rounds,
		"core": r.OneCore.Settings.Rounds, "tls": r.ThreeTLS.Settings.Rounds,
		"latency": 1, "failover": r.Failovers.rounds(), "overload": r.Overload.rounds(), "sizing": r.Sizing.rounds(),
		"restart": r.Restarts.rounds(), "journal": r.Journal.Settings.Rounds,
	}
	var others, stolen float64
	for i, p := range Parts {
		x := r.Stamps[i]
		if r.separate(x) {
			continue
		}
		b.WriteString(row(fmt.Sprintf("`%s`", p.Name), fmt.Sprint(rounds[p.Name]), whole(x.Sync)))
		others = max(others, x.Others)
		stolen = max(stolen, x.Stolen)
	}
	fmt.Fprintf(&b, "\nAveraged over a part, other processes used at most %.2f cores, and the host withheld at most %.2f.\n",
		others, stolen)
	return b.String()
}
