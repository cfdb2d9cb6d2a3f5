package side

import (
	"fmt"
	"slices"
	"strings"
)

// Summary is one table that compares the services: the throughput of every workload, then the
// p99 latency of the uncontended ones. It shows where dlm loses as plainly as where it wins.
func (r *Results) Summary() string {
	peers := slices.DeleteFunc(slices.Clone(r.Peers), func(p About) bool { return p.Name == "dlm-unary" })
	var b strings.Builder
	b.WriteString("| workload | unit |")
	for _, p := range peers {
		fmt.Fprintf(&b, " %s |", p.Title)
	}
	b.WriteString(" dlm vs. best other |\n|---|---|" + strings.Repeat("--:|", len(peers)+1) + "\n")
	for _, w := range r.Rows {
		if w.Name != "half" { // its rate is an input, not a result
			unit, of := throughput(w.Name)
			b.WriteString(r.summaryRow(w, peers, unit, of, false))
		}
	}
	for _, w := range r.Rows {
		if w.Name == "half" || strings.HasPrefix(w.Name, "pairs-") {
			b.WriteString(r.summaryRow(w, peers, "p99 µs", p99, true))
		}
	}
	return b.String()
}

// throughput is the figure by which a workload is judged.
func throughput(workload string) (unit string, of metric) {
	switch workload {
	case "handoff-8":
		return "owner changes/s", changes
	case "held":
		return "locks/s", rate
	}
	return "pairs/s", rate
}

// summaryRow prints the best median in bold, and ends with dlm's advantage over the best other
// service: below 1 it is a loss, whichever direction is better.
func (r *Results) summaryRow(w RowAbout, peers []About, unit string, of metric, lowerIsBetter bool) string {
	medians := map[string]float64{}
	var best, ours, rival string
	beats := func(a, b string) bool { return b == "" || (medians[a] < medians[b]) == lowerIsBetter }
	for _, p := range peers {
		got, ok := r.Of(w.Name, p.Name, of)
		if !ok {
			continue
		}
		medians[p.Name] = got.Median
		if beats(p.Name, best) {
			best = p.Name
		}
		if strings.HasPrefix(p.Name, "dlm") {
			if ours == "" {
				ours = p.Name
			}
		} else if beats(p.Name, rival) {
			rival = p.Name
		}
	}
	cells := []string{w.What, unit}
	for _, p := range peers {
		cell := "-"
		if median, ok := medians[p.Name]; ok {
			cell = number(median)
		}
		if p.Name == best {
			cell = "**" + cell + "**"
		}
		if failed, _ := r.failures(w.Name, p.Name); failed > 0 {
			cell += fmt.Sprintf(" (%d failed)", failed)
		}
		cells = append(cells, cell)
	}
	if lowerIsBetter {
		ours, rival = rival, ours
	}
	advantage := "-"
	if x, ok := r.Ratio(w.Name, ours, rival, of); ok {
		advantage = ratio(x.Median)
	}
	return "| " + strings.Join(append(cells, advantage), " | ") + " |\n"
}
