package side

import (
	"fmt"
	"slices"
	"strings"

	"dlm/loadgen"
)

// Summary is one table that compares the services: the throughput of every workload, then the
// median and p99 latency of the uncontended ones. It shows where dlm loses as plainly as where it wins.
func (r *Results) Summary() string {
	peers := r.without("dlm-unary")
	var b strings.Builder
	b.WriteString(summaryHeader(peers))
	for _, w := range r.Rows {
		if w.Name != "half" { // its rate is an input, not a result
			unit, of := throughput(w.Name)
			b.WriteString(r.summaryRow(w, peers, unit, of, false))
		}
	}
	for _, w := range r.Rows {
		if w.Name == "half" || strings.HasPrefix(w.Name, "pairs-") {
			b.WriteString(r.summaryRow(w, peers, "p50 µs", p50, true))
			b.WriteString(r.summaryRow(w, peers, "p99 µs", p99, true))
		}
	}
	return b.String()
}

// oneServer is the summary, followed by the CPU time of three uncontended workloads and by the rate
// of unary calls.
func (r *Results) oneServer() string {
	text := r.Summary()
	for _, w := range r.Rows {
		if slices.Contains([]string{"pairs-1", "pairs-64", "clients-64"}, w.Name) {
			text += r.summaryRow(w, r.without("dlm-unary"), "CPU µs", bothCPU, true)
		}
	}
	if unary, ok := r.Of("pairs-64", "dlm-unary", rate); ok {
		text += fmt.Sprintf("\nWith a unary gRPC call for each request, 64 workers make %s pairs/s.\n", number(unary.Median))
	}
	return text
}

// bothCPU is the CPU time of an operation in client and server together.
func bothCPU(r loadgen.Run) float64 { return r.ClientCPU + r.ServerCPU }

// throughput is the figure by which a workload is judged.
func throughput(workload string) (unit string, of metric) {
	switch workload {
	case "handoff-8", "handoff-clients-8", "handoff-8-background":
		return "owner changes/s", changes
	case "held":
		return "locks/s", rate
	}
	return "pairs/s", rate
}

// without returns the peers, except for the named ones.
func (r *Results) without(names ...string) []About {
	return slices.DeleteFunc(slices.Clone(r.Peers), func(p About) bool { return slices.Contains(names, p.Name) })
}

func isOurs(p About) bool { return strings.HasPrefix(p.Name, "dlm") }

// ours is the name of the first peer that is dlm, or empty.
func (r *Results) ours() string {
	if i := slices.IndexFunc(r.Peers, isOurs); i >= 0 {
		return r.Peers[i].Name
	}
	return ""
}

// best returns the peer with the best median, which has no name if none was measured.
func (r *Results) best(workload string, peers []About, of metric, lowerIsBetter bool) (best About) {
	var record float64
	for _, p := range peers {
		got, ok := r.Of(workload, p.Name, of)
		if ok && (best.Name == "" || (got.Median < record) == lowerIsBetter) {
			best, record = p, got.Median
		}
	}
	return best
}

// rival is the best of the peers that are not dlm.
func (r *Results) rival(workload string, peers []About, of metric, lowerIsBetter bool) About {
	return r.best(workload, slices.DeleteFunc(slices.Clone(peers), isOurs), of, lowerIsBetter)
}

// median is a table cell: a peer's median, or a dash, and how many operations failed.
func (r *Results) median(workload, peer string, of metric, bold bool) string {
	cell := "-"
	if got, ok := r.Of(workload, peer, of); ok {
		cell = number(got.Median)
	}
	if bold {
		cell = "**" + cell + "**"
	}
	if failed, _ := r.failures(workload, peer); failed > 0 {
		cell += fmt.Sprintf(" (%d failed)", failed)
	}
	return cell
}

func summaryHeader(peers []About, baselines ...About) string {
	titles := []string{"workload", "unit"}
	for _, p := range peers {
		titles = append(titles, p.Title)
	}
	for _, p := range baselines {
		titles = append(titles, "dlm vs. "+p.Title)
	}
	return header(2, append(titles, "dlm vs. best other")...)
}

// summaryRow prints the winner's median in bold, and ends with dlm's advantage over each baseline and
// over the best other service.
func (r *Results) summaryRow(w RowAbout, peers []About, unit string, of metric, lowerIsBetter bool, baselines ...About) string {
	winner := r.winner(w.Name, peers, of, lowerIsBetter)
	cells := []string{w.What, unit}
	for _, p := range peers {
		cells = append(cells, r.median(w.Name, p.Name, of, p.Name == winner))
	}
	for _, p := range baselines {
		cells = append(cells, r.advantage(w.Name, p.Name, of, lowerIsBetter).withRange())
	}
	rival := r.rival(w.Name, peers, of, lowerIsBetter)
	return row(append(cells, r.advantage(w.Name, rival.Name, of, lowerIsBetter).withRange())...)
}

// advantage compares dlm with a rival. Below 1 it is a loss, whichever direction is better.
func (r *Results) advantage(workload, rival string, of metric, lowerIsBetter bool) quotient {
	if lowerIsBetter {
		return r.quotient(workload, rival, r.ours(), of)
	}
	return r.quotient(workload, r.ours(), rival, of)
}

// syncedRedis returns the ordinary Redis client, if it was measured.
func (r *Results) syncedRedis() []About {
	return slices.DeleteFunc(slices.Clone(r.Peers), func(p About) bool { return p.Name != "redis" })
}

// rates is a table of rates, which also compares dlm with each baseline.
func (r *Results) rates(baselines ...About) string {
	table := summaryHeader(r.Peers, baselines...)
	for _, w := range r.Rows {
		table += r.summaryRow(w, r.Peers, "pairs/s", rate, false, baselines...)
	}
	return table
}

// libraries is the summary of the Python and TypeScript libraries: their rate, then their CPU time.
func (r *Results) libraries() string {
	table := r.rates(r.syncedRedis()...)
	for _, w := range r.Rows {
		if !strings.HasSuffix(w.What, NotAwaited) {
			table += r.summaryRow(w, r.Peers, "CPU µs", bothCPU, true, r.syncedRedis()...)
		}
	}
	var versions []string
	for _, s := range r.Services {
		versions = append(versions, s.Version)
	}
	return table + "\nVersions: " + strings.Join(versions, ", ") + ".\n"
}
