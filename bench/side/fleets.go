package side

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"dlm/test/kit/fleet"
)

// Fleets are runs with thousands of clients.
type Fleets struct {
	Runs []FleetRun `json:"runs"`
}

// FleetRun is one run of one service.
type FleetRun struct {
	Service string `json:"service"`
	// Failed is why figures are missing.
	Failed string `json:"failed,omitempty"`
	fleet.Result
}

func locksLost(r fleet.Result) float64     { return float64(r.Lost) }
func connections(r fleet.Result) float64   { return float64(r.Connections) }
func newcomerPairs(r fleet.Result) float64 { return float64(r.NewcomerPairs) }

// settings are the distinct ones of dlm's runs.
func (f Fleets) settings() (all []fleet.Settings) {
	for _, r := range f.Runs {
		if r.Service == "dlm" && !slices.Contains(all, r.Settings) {
			all = append(all, r.Settings)
		}
	}
	return all
}

func (f Fleets) runs(service string, s fleet.Settings) []FleetRun {
	other := func(r FleetRun) bool { return r.Service != service || r.Settings != s }
	return slices.DeleteFunc(slices.Clone(f.Runs), other)
}

func (f Fleets) rounds() (n int) {
	for _, s := range f.settings() {
		n = max(n, len(f.runs("dlm", s)))
	}
	return n
}

// cell lists a figure of every run, so that no median hides a run that lost locks.
func (f Fleets) cell(service string, s fleet.Settings, of func(fleet.Result) float64) string {
	var each []string
	for _, r := range f.runs(service, s) {
		if r.Failed != "" {
			each = append(each, "failed")
		} else {
			each = append(each, whole(of(r.Result)))
		}
	}
	return cmp.Or(strings.Join(each, " / "), "-")
}

func describe(s fleet.Settings) string {
	what := whole(float64(s.Clients)) + " holders"
	if s.TLS {
		what += " with mutual TLS"
	}
	switch s.Event {
	case "none":
		return what + ", nothing fails (control)"
	case "kill":
		return what + ", the leader is killed"
	case "freeze":
		return what + ", the leader freezes"
	}
	return fmt.Sprintf("%s, and %s newcomers lock in a loop", what, whole(float64(s.Newcomers)))
}

func (f Fleets) overload() string {
	var conditions, rows, pairs string
	for _, s := range f.settings() {
		conditions = fmt.Sprintf("TTL %s s, %g cores for each server", trim(s.TTL.Seconds()), s.Cores)
		rows += row(describe(s), f.cell("dlm", s, locksLost), f.cell("etcd", s, locksLost),
			f.cell("dlm", s, connections), f.cell("etcd", s, connections))
		if s.Newcomers > 0 {
			pairs = f.newcomers(s)
		}
	}
	return header(1, conditions, "locks lost: dlm", "etcd", "connections opened: dlm", "etcd") + rows + pairs
}

func (f Fleets) newcomers(s fleet.Settings) string {
	text := fmt.Sprintf("\nThe newcomers completed %s pairs with dlm", f.cell("dlm", s, newcomerPairs))
	if len(f.runs("etcd", s)) > 0 {
		text += fmt.Sprintf(", and %s with etcd", f.cell("etcd", s, newcomerPairs))
	}
	return text + ".\n"
}

// Control returns the settings without their failure or newcomers.
func Control(s fleet.Settings) fleet.Settings {
	s.Event, s.Newcomers = "none", 0
	return s
}

// PassedControl reports whether a service kept all locks in the control of these settings. Only then
// can a loss be attributed to their failure, and not to the CPU limit.
func (f Fleets) PassedControl(service string, s fleet.Settings) bool {
	controls := f.runs(service, Control(s))
	failed := func(r FleetRun) bool { return r.Failed != "" || r.Lost > 0 }
	return len(controls) > 0 && !slices.ContainsFunc(controls, failed)
}
