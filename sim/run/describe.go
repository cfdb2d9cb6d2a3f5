package run

import (
	"cmp"
	"fmt"
	"reflect"
	"slices"
	"strings"

	"dlm/sim/plan"
	"dlm/sim/spec"
)

// Describe lists the contents of a plan. It is meant for small plans.
func Describe(p plan.Plan) string {
	var b strings.Builder
	fmt.Fprintf(&b, "seed %d, %d clients, faults until %v\n", p.Seed, p.Config.Clients, p.Config.Faulty)
	net := p.Config.Net
	net.Only = nil
	fmt.Fprintf(&b, "  network %s\n", fields(net))
	for _, h := range p.Config.Net.Only {
		fmt.Fprintf(&b, "  only this is hit: %v\n", h)
	}
	inTime := slices.SortedStableFunc(slices.Values(p.Faults), func(a, b spec.Fault) int {
		return cmp.Compare(a.At, b.At)
	})
	for _, f := range inTime {
		fmt.Fprintf(&b, "  fault %s\n", fields(f))
	}
	for i, a := range p.Actors {
		fmt.Fprintf(&b, "  actor %d: client %d, starts at %v, TTL %v%s%s\n",
			i, a.Client, a.Start, a.TTL, textIf(a.Attach, ", attaches"), textIf(a.ByHand, ", confirms by hand")+textIf(a.Pinned, ", pinned"))
		for _, op := range a.Ops {
			fmt.Fprintf(&b, "    %s\n", fields(op))
		}
	}
	return b.String()
}

func textIf(b bool, text string) string {
	if b {
		return text
	}
	return ""
}

// Size summarizes a plan by its numbers of faults, actors and operations.
func Size(p plan.Plan) string {
	ops := 0
	for _, a := range p.Actors {
		ops += len(a.Ops)
	}
	faults := plural(len(p.Faults), "fault")
	if n := len(p.Config.Net.Only); n > 0 {
		faults += " and " + plural(n, "message") + " hit"
	}
	return fmt.Sprintf("%s, %s, %s", faults, plural(len(p.Actors), "actor"), plural(ops, "operation"))
}

func plural(n int, what string) string {
	if n != 1 {
		what += "s"
	}
	return fmt.Sprintf("%d %s", n, what)
}

// fields formats the nonzero fields of a struct. It uses reflection, so it covers new fields
// automatically.
func fields(v any) string {
	var parts []string
	rv := reflect.ValueOf(v)
	for i := range rv.NumField() {
		name, value := rv.Type().Field(i).Name, rv.Field(i)
		switch {
		case value.IsZero():
		case value.Kind() == reflect.Bool:
			parts = append(parts, name)
		case value.Kind() == reflect.String && name == "Kind":
			parts = append([]string{value.String()}, parts...)
		default:
			parts = append(parts, fmt.Sprintf("%s %v", name, value.Interface()))
		}
	}
	if len(parts) == 0 {
		return "perfect"
	}
	return strings.Join(parts, ", ")
}
