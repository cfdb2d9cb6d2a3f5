package side

import (
	"fmt"
	"math"
	"slices"
	"strings"
	"time"

	"dlm/test/kit/fleet"
)

// HasCosts reports whether the costs were measured, and nearly all clients were connected and renewing then.
func (r FleetRun) HasCosts() bool {
	lost, _ := r.lostIn(fleet.Starting, fleet.Steady)
	return r.CostsCoverFleet() && lost <= int64(r.Clients/100)
}

func (r FleetRun) lostIn(phases ...string) (lost int64, reached bool) {
	for _, p := range r.Phases {
		if slices.Contains(phases, p.Name) {
			lost += p.Lost
			reached = true
		}
	}
	return lost, reached
}

// lostCell also says how many locks were left to lose, if earlier phases had lost some.
func (r FleetRun) lostCell(phases ...string) string {
	lost, reached := r.lostIn(phases...)
	if !reached {
		return "-"
	}
	left := int64(r.Clients)
	for _, p := range r.Phases {
		if slices.Contains(phases, p.Name) {
			break
		}
		left -= p.Lost
	}
	if left < int64(r.Clients) {
		return whole(float64(lost)) + " of " + whole(float64(left))
	}
	return whole(float64(lost))
}

func (r FleetRun) connectCell() string {
	s := r.Start
	if s.Took == 0 {
		return "-"
	}
	cell := whole(s.Took.Seconds()) + " s"
	if s.Acquired < r.Clients {
		cell = fmt.Sprintf("only %s in %s", whole(float64(s.Acquired)), cell)
	}
	if s.Failed > 0 {
		cell += fmt.Sprintf(" (failed attempts: %s)", whole(float64(s.Failed)))
	}
	return cell
}

func (r FleetRun) stallCell() string {
	if len(r.Phases) == 0 {
		return "-"
	}
	var longest time.Duration
	for _, p := range r.Phases {
		longest = max(longest, p.Stall)
	}
	return fmt.Sprintf("%.1f s", longest.Seconds())
}

func (r FleetRun) title() string {
	title := fmt.Sprintf("%s, %s clients", r.Service, whole(float64(r.Clients)))
	if r.TLS {
		title += " with mutual TLS"
	}
	return title
}

// SizingTables shows what a client costs, and how each fleet connected and survived its failovers.
func (f Fleets) SizingTables() string {
	var rows, notes string
	for _, r := range f.Runs {
		if r.Event != fleet.FreezeAndKill {
			continue
		}
		rows += row(r.title(), r.connectCell(), r.lostCell(fleet.Starting, fleet.Steady),
			r.lostCell(fleet.Freeze, fleet.Resume), r.lostCell(fleet.Kill), r.stallCell())
		if r.Failed != "" {
			notes += fmt.Sprintf("\nThe run of %s ended early (%s).\n", r.title(), brief(r.Failed))
		}
	}
	if rows == "" {
		return f.sizing()
	}
	titles := header(1, "fleet", "time to connect", "locks lost: before a failure", "leader frozen",
		"next leader killed", "longest stall of a load generator")
	return f.sizing() + "\n" + titles + rows + notes
}

// brief keeps the phase and the reason of an error. The saved results have its details and logs.
func brief(failure string) string {
	line, _, _ := strings.Cut(failure, "\n")
	clauses := strings.Split(strings.TrimSuffix(line, ":"), ": ")
	if strings.Contains(failure, "too many open files") { // only the log of the member that exited says so
		return clauses[0] + ": a server reached the machine's limit on open files"
	}
	return strings.Join(clauses[:min(2, len(clauses))], ": ")
}

// sizing shows the costs of one client, on the leader and on the busier follower.
func (f Fleets) sizing() string {
	const large = 100_000
	var conditions, rows string
	for _, figure := range []struct {
		what, each, total string
		of                func(fleet.Cost) float64
		scale             float64 // from the unit of each to that of the total
	}{
		{"resident memory", "%.0f KiB", "%.1f GiB", func(c fleet.Cost) float64 { return c.KiB }, 1.0 / (1 << 20)},
		{"CPU time per second", "%.0f µs", "%.1f cores", func(c fleet.Cost) float64 { return c.CPU }, 1e-6},
	} {
		for _, r := range f.Runs {
			first := f.Runs[0]
			conditions = fmt.Sprintf("one of %s clients, TTL %s s", whole(float64(first.Clients)), trim(first.TTL.Seconds()))
			if !r.HasCosts() {
				continue
			}
			var leader, follower float64
			for _, c := range r.Costs {
				if c.Leader {
					leader = math.Round(figure.of(c)) // the estimate follows from the printed figure
				} else {
					follower = max(follower, figure.of(c))
				}
			}
			what := figure.what
			if r.TLS {
				what += ", with mutual TLS"
			}
			if r.Service != first.Service {
				what = r.Service + ": " + what
			}
			if r.Clients != first.Clients {
				what += fmt.Sprintf(" (one of %s)", whole(float64(r.Clients)))
			}
			rows += row(what, fmt.Sprintf(figure.each, leader), fmt.Sprintf(figure.each, follower),
				fmt.Sprintf(figure.total, leader*large*figure.scale))
		}
	}
	return header(1, conditions, "leader", "follower", "**estimate** for a leader of "+whole(large)) + rows
}
