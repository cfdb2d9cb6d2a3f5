package side

import (
	"fmt"
	"html"
	"slices"
	"strings"
)

// panel is one small bar chart.
type panel struct {
	title, unit string
	workload    string
	of          metric
	fewer       bool // less is better
}

var panels = []panel{
	{"1 worker", "pairs/s", "pairs-1", rate, false},
	{"8 workers of one client contend for a lock", "owner changes/s", "handoff-8", changes, false},
	{"64 workers share a client", "pairs/s", "pairs-64", rate, false},
	{"1,024 workers share a client", "pairs/s", "pairs-1024", rate, false},
	{"64 clients with a connection each", "pairs/s", "clients-64", rate, false},
	{"1,024 clients with a connection each", "pairs/s", "clients-1024", rate, false},
	{"One session acquires and keeps many locks", "locks/s", "held", rate, false},
	{"Server CPU time per pair, 1,024 workers", "µs, less is better", "pairs-1024", serverCPU, true},
}

// The colours keep their contrast on both grounds; ours is told by its colour and its place.
const style = `<style>
.ground{fill:#ffffff}.ink{fill:#1b1f24}.soft{fill:#59636e}.bar{fill:#9aa4b0}.ours{fill:#0072b2}.whisker{stroke:#1b1f24}.axis{stroke:#c5ccd3}
.whisker{stroke-width:1.5}
text{font-family:system-ui,-apple-system,"Segoe UI","DejaVu Sans",sans-serif;font-size:12px}
.title{font-size:13px;font-weight:600}.bold{font-weight:600}.end{text-anchor:end}
@media(prefers-color-scheme:dark){.ground{fill:#0d1117}.ink{fill:#e6edf3}.soft{fill:#9aa5b1}.bar{fill:#5b6673}.ours{fill:#56b4e9}.whisker{stroke:#e6edf3}.axis{stroke:#3d444d}}
</style>`

// Measures of the plot, in its own units.
const (
	plotWidth  = 900
	panelWidth = 430
	labelWidth = 112
	barWidth   = 230
	rowHeight  = 22
	headHeight = 44
	margin     = 20
)

// plot draws medians as bars, least to most as whiskers, two panels abreast.
func (r *Results) plot() string {
	var b strings.Builder
	y := margin
	measured := slices.DeleteFunc(slices.Clone(panels), func(p panel) bool {
		return r.best(p.workload, r.Peers, p.of, p.fewer).Name == ""
	})
	for pair := range slices.Chunk(measured, 2) {
		height := 0
		for j, p := range pair {
			height = max(height, r.panel(&b, p, margin+j*(panelWidth+margin/2), y))
		}
		y += height + margin
	}
	fmt.Fprintf(&b, "<text class=\"soft\" x=\"%d\" y=\"%d\">Bars: medians of %d rounds. Lines: range. Bold: best in every round. No clear winner: neither was always ahead.</text>\n",
		margin, y, r.Settings.Rounds)
	y += margin
	return fmt.Sprintf("<svg xmlns=\"http://www.w3.org/2000/svg\" viewBox=\"0 0 %d %d\" width=\"%d\" height=\"%d\" role=\"img\" aria-label=\"Rates of all services under each workload\">\n%s\n<rect class=\"ground\" width=\"100%%\" height=\"100%%\"/>\n%s</svg>\n",
		plotWidth, y, plotWidth, y, style, b.String())
}

// subtitle is the unit, and how dlm compares with the best other service.
func (r *Results) subtitle(p panel) string {
	rival := r.rival(p.workload, r.Peers, p.of, p.fewer)
	x := r.advantage(p.workload, rival.Name, p.of, p.fewer)
	if !x.known {
		return p.unit
	}
	if p.fewer {
		return fmt.Sprintf("%s. %s ÷ dlm = %s", p.unit, rival.Title, x)
	}
	return fmt.Sprintf("%s. dlm ÷ %s = %s", p.unit, rival.Title, x)
}

// panel draws one and returns its height.
func (r *Results) panel(b *strings.Builder, p panel, x, y int) int {
	fmt.Fprintf(b, "<text class=\"ink title\" x=\"%d\" y=\"%d\">%s</text>\n", x, y+12, html.EscapeString(p.title))
	fmt.Fprintf(b, "<text class=\"soft\" x=\"%d\" y=\"%d\">%s</text>\n", x, y+29, html.EscapeString(r.subtitle(p)))
	type row struct {
		About
		Spread
	}
	var rows []row
	most := 0.0
	for _, peer := range r.Peers {
		if s, ok := r.Of(p.workload, peer.Name, p.of); ok && !(p.fewer && peer.Name == "dlm-unary") {
			rows = append(rows, row{peer, s})
			most = max(most, s.Most)
		}
	}
	left, top := x+labelWidth, y+headHeight
	at := func(v float64) float64 { return float64(left) + v/most*barWidth }
	fmt.Fprintf(b, "<line class=\"axis\" x1=\"%d\" x2=\"%d\" y1=\"%d\" y2=\"%d\"/>\n", left, left, top-4, top+len(rows)*rowHeight)
	winner := r.winner(p.workload, r.Peers, p.of, p.fewer)
	for i, w := range rows {
		middle := top + i*rowHeight + rowHeight/2 - 2
		bar, weight := "bar", ""
		if isOurs(w.About) {
			bar = "ours"
		}
		if w.Name == winner {
			weight = " bold"
		}
		fmt.Fprintf(b, "<text class=\"ink end%s\" x=\"%d\" y=\"%d\">%s</text>\n", weight, left-8, middle+4, html.EscapeString(w.Title))
		fmt.Fprintf(b, "<rect class=\"%s\" x=\"%d\" y=\"%d\" width=\"%.1f\" height=\"14\" rx=\"2\"/>\n", bar, left, middle-7, at(w.Median)-float64(left))
		fmt.Fprintf(b, "<line class=\"whisker\" x1=\"%.1f\" x2=\"%.1f\" y1=\"%d\" y2=\"%d\"/>\n", at(w.Least), at(w.Most), middle, middle)
		for _, end := range []float64{at(w.Least), at(w.Most)} {
			fmt.Fprintf(b, "<line class=\"whisker\" x1=\"%.1f\" x2=\"%.1f\" y1=\"%d\" y2=\"%d\"/>\n", end, end, middle-4, middle+4)
		}
		fmt.Fprintf(b, "<text class=\"ink%s\" x=\"%.1f\" y=\"%d\">%s</text>\n", weight, at(w.Most)+8, middle+4, number(w.Median))
	}
	return headHeight + len(rows)*rowHeight
}
