package side

import (
	"fmt"
	"slices"
	"strings"
	"time"
)

// Report is everything that the manual publishes: all Parts, of one commit on one machine.
type Report struct {
	Stamps                []Stamp // in the order of Parts
	One, Three, Libraries Results
	Background            Results
	Latencies             Latencies
	Failovers             Failovers
	Overload, Sizing      Fleets
}

// sections are those that a single comparison does not have.
func (r *Report) sections() []section {
	return []section{
		{"headline", r.headline()},
		{"background", r.Background.ratesBesideRedis()},
		{"three", r.Three.Summary()},
		{"latency", r.Latencies.Table()},
		{"libraries", r.Libraries.libraries()},
		{"failover", r.Failovers.table()},
		{"overload", r.Overload.overload()},
		{"sizing", r.Sizing.sizing()},
		{"machine", r.machine()},
	}
}

// headline is the README's table. Its rows are fixed, whoever wins them.
func (r *Report) headline() string {
	const same = "the same" + NotAwaited
	table := header(1, "", "dlm", "etcd", "best of the others")
	for _, x := range []struct {
		what     string
		results  *Results
		workload string
	}{
		{"one server, 1 worker", &r.One, "pairs-1"},
		{same, &r.Background, "pairs-1-background"},
		{"one server, 64 workers that share a client", &r.One, "pairs-64"},
		{"one server, 1,024 workers that share a client", &r.One, "pairs-1024"},
		{"one server, 64 clients with a connection each", &r.One, "clients-64"},
		{same, &r.Background, "clients-64-background"},
		{"one server, 1,024 clients with a connection each", &r.One, "clients-1024"},
		{same, &r.Background, "clients-1024-background"},
		{"one server, 1 Python thread", &r.Libraries, "threads"},
		{same, &r.Libraries, "threads-background"},
		{"one server, 1 TypeScript caller", &r.Libraries, "node"},
		{same, &r.Libraries, "node-background"},
		{"three servers, 1 worker", &r.Three, "pairs-1"},
		{"three servers, 64 workers that share a client", &r.Three, "pairs-64"},
	} {
		table += x.results.headlineRow("pairs/s: "+x.what, x.workload)
	}
	rtts := r.Failovers.rtts()
	for i, rtt := range rtts {
		if i > 0 && i < len(rtts)-1 {
			continue
		}
		cells := []string{fmt.Sprintf("ms without grants after the leader is killed, at an RTT of %d ms", rtt.Milliseconds())}
		for _, service := range replicated {
			pause, _ := r.Failovers.pause(service, "killed", rtt)
			cells = append(cells, whole(pause.Median))
		}
		table += row(append(cells, "-")...)
	}
	for _, s := range r.Overload.settings() {
		if s.Event == "none" {
			continue
		}
		what := "locks lost, servers short of CPU: " + describe(s)
		table += row(what, r.Overload.cell("dlm", s, locksLost), r.Overload.cell("etcd", s, locksLost), "-")
	}
	return table
}

// headlineRow compares with services that sync every write, as dlm does.
func (r *Results) headlineRow(what, workload string) string {
	etcd := strings.Replace(r.ours(), "dlm", "etcd", 1)
	others := "-"
	if rival := r.rival(workload, r.without(etcd, "redis-memory"), rate, false); rival.Name != "" {
		others = fmt.Sprintf("%s (%s)", r.median(workload, rival.Name, rate, false), rival.Title)
	}
	return row(what, r.median(workload, r.ours(), rate, false), r.median(workload, etcd, rate, false), others)
}

// machine describes the run, the hardware, and how idle it was during each part.
func (r *Report) machine() string {
	var b strings.Builder
	first := slices.MinFunc(r.Stamps, func(a, b Stamp) int { return a.Began.Compare(b.Began) })
	if err := first.Publishable(); err != nil {
		fmt.Fprintf(&b, "**These figures are only a trial: %v.**\n\n", err)
	}
	m, s := first.Machine, r.One.Settings
	user := "an ordinary user"
	if first.Root {
		user = "root"
	}
	fmt.Fprintf(&b, "Measured on %s as %s, with dlm %s and %s.\n", first.Began.Format("2 January 2006"), user, first.Version, m.Go)
	fmt.Fprintf(&b, "The machine: %s, %d cores, %d GB, %s, %s.\n", m.CPU, m.Cores, m.MemoryGB, m.Kernel, m.FileSystem)
	fmt.Fprintf(&b, "In each round, a rate is measured for %s s, after a warm-up.\n\n", trim(s.Seconds))
	b.WriteString(header(1, "part", "rounds", "took", "µs to sync 4 KiB",
		"cores used by other processes", "cores withheld by the host"))
	rounds := map[string]int{
		"one": s.Rounds, "three": r.Three.Settings.Rounds, "libraries": r.Libraries.Settings.Rounds,
		"background": r.Background.Settings.Rounds, "latency": 1,
		"failover": r.Failovers.rounds(), "overload": r.Overload.rounds(), "sizing": r.Sizing.rounds(),
	}
	for i, p := range Parts {
		x := r.Stamps[i]
		took := time.Duration(x.Seconds) * time.Second
		b.WriteString(row(fmt.Sprintf("`%s`", p.Name), fmt.Sprint(rounds[p.Name]), took.String(), whole(x.Sync),
			fmt.Sprintf("%.2f", x.Others), fmt.Sprintf("%.2f", x.Stolen)))
	}
	return b.String()
}
