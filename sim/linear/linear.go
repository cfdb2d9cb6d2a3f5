// Package linear uses porcupine to check that recorded histories of locks and files are
// linearizable (G6).
//
// The model covers:
//   - Holds. A grant requires that no conflicting holder remains, and tokens increase. A fenced
//     operation requires a current, exclusive token. Reads see exactly the current holders.
//   - Files. An append goes to the end of its file, a read sees the appended bytes, and a deleted
//     file is gone.
//   - Rejections. A rejected token is no longer current, and "revoked" follows a revoke request.
//   - Unanswered calls. They may have taken effect at any time since they were made, or never.
//   - Time. A hold may expire, but not before the time that its client was promised (history.Hold).
//     Each operation takes effect during its call, so the model tracks the earliest possible time.
//
// The model does not cover queue order, failed tries, wait timeouts or lock-delays, because an
// unanswered acquire reveals nothing about the lock. The simulator's log checker verifies those
// against the log (G7, L3, G8, G6).
//
// Locks and files that no operation connects are checked as separate partitions. Each partition has
// a budget of Steps model steps, so the result depends only on the history and not on the machine.
// A partition that exceeds the budget is undecided, which counts as a failure. The pruning rules in
// search.go, outlook.go and unobserved.go keep the search far below the budget, and each explains why
// it is sound:
//
//	spec            the sequential specification
//	dropUnobserved  drops unanswered calls that had no observable effect
//	tighten         narrows the interval in which each grant took effect
//	search          the specification plus pruning: it rejects dead ends, redundant steps, and
//	                states that no remaining operation can tell from one already visited
//	porcupine       searches for a valid order
//
// Pruning can only reject orders, so it cannot hide a violation. TestRules and TestAgainstEveryOrder
// show that it rejects no valid history. The hard case is many unanswered appends of different
// lengths under one token, to a file that is deleted before it is read: deciding which of them add
// up to an offset is the subset sum problem.
package linear

import (
	"fmt"
	"slices"
	"strings"

	"github.com/anishathalye/porcupine"

	"dlm/sim/history"
)

// Steps is the default budget of model steps for one partition of a history.
const Steps = 2_000_000

// Verdict is the result of Check.
type Verdict struct {
	// Ops counts the checked operations, and Steps the model steps. Hardest is the most steps that
	// one partition took.
	Ops, Steps, Hardest int
	// Wrong describes the violation. It is empty if the history is linearizable.
	Wrong string
}

// Check checks a history for linearizability. steps is the budget per partition; 0 = Steps.
func Check(h history.History, steps int) Verdict {
	if steps == 0 {
		steps = Steps
	}
	var v Verdict
	rules := newSpec(h.Holds)
	for _, part := range partitions(h.Ops) {
		m, wrong := rules.prepare(rules.dropUnobserved(part), steps)
		if wrong != "" {
			v.Wrong = wrong + ": " + describe(part)
			return v
		}
		var ops []porcupine.Operation
		for _, c := range m.calls {
			ops = append(ops, porcupine.Operation{ClientId: c.Client, Input: c, Call: c.from, Return: c.by})
		}
		ok := porcupine.CheckOperations(m.porcupine(), ops)
		v.Ops += len(ops)
		v.Steps += m.steps
		v.Hardest = max(v.Hardest, m.steps)
		switch {
		case m.steps > steps:
			v.Wrong = fmt.Sprintf("undecided after %d steps: %s", steps, m.report(part))
		case !ok:
			v.Wrong = "no order of these operations explains what their clients saw: " + m.report(part)
		}
		if v.Wrong != "" {
			return v
		}
	}
	return v
}

// prepare builds the search for a partition. It also returns any violation that tighten finds.
func (m spec) prepare(ops []history.Op, most int) (*search, string) {
	var calls []*call
	for _, op := range ops {
		calls = append(calls, &call{Op: &op, answered: !unanswered(&op), from: op.Call, by: op.Return})
	}
	wrong := m.tighten(calls)
	return newSearch(m, calls, most), wrong
}

// partitions splits the operations into groups that share neither a lock nor a file.
func partitions(ops []history.Op) [][]history.Op {
	root := map[string]string{}
	var find func(string) string
	find = func(x string) string {
		if r, ok := root[x]; ok && r != x {
			r = find(r)
			root[x] = r
			return r
		}
		return x
	}
	names := func(op history.Op) (names []string) {
		if op.Lock != "" {
			names = append(names, "lock "+op.Lock)
		}
		if op.File != "" {
			names = append(names, "file "+op.File)
		}
		return names
	}
	for _, op := range ops {
		if n := names(op); len(n) == 2 {
			root[find(n[0])] = find(n[1])
		}
	}
	var order []string
	groups := map[string][]history.Op{}
	for _, op := range ops {
		r := find(names(op)[0])
		if groups[r] == nil {
			order = append(order, r)
		}
		groups[r] = append(groups[r], op)
	}
	var all [][]history.Op
	for _, r := range order {
		all = append(all, groups[r])
	}
	return all
}

// report describes where the longest valid prefix ends, and lists the operations.
func (m *search) report(part []history.Op) string {
	var b strings.Builder
	if m.deepest != nil {
		fmt.Fprintf(&b,
			"the longest order that fits has %d of %d operations and holds %v (revoked %v) at %.6f; "+
				"after it none of these fits: ",
			m.deepest.depth, len(part), m.deepest.holds, m.deepest.revoked, float64(m.deepest.at)/1e9)
		for _, c := range m.stuck {
			fmt.Fprintf(&b, "%s (between %.6f and %.6f); ", Say(*c.Op), float64(c.from)/1e9, float64(c.by)/1e9)
		}
	}
	return b.String() + "all: " + describe(part)
}

// describe lists the latest operations, and counts the earlier ones.
func describe(ops []history.Op) string {
	ops = slices.Clone(ops)
	slices.SortStableFunc(ops, func(a, b history.Op) int { return int(min(max(a.Call-b.Call, -1), 1)) })
	const most = 60
	var b strings.Builder
	if len(ops) > most {
		fmt.Fprintf(&b, "%d earlier ones; ", len(ops)-most)
		ops = ops[len(ops)-most:]
	}
	for i, op := range ops {
		if i > 0 {
			b.WriteString("; ")
		}
		b.WriteString(Say(op))
	}
	return b.String()
}

// Say describes an operation in a line.
func Say(op history.Op) string {
	until := "never"
	if op.Return != history.Never {
		until = fmt.Sprintf("%.6f", float64(op.Return)/1e9)
	}
	s := fmt.Sprintf("[%.6f .. %s] client %d: %s %q", float64(op.Call)/1e9, until, op.Client, op.Kind, op.Lock)
	if op.Token != 0 {
		s += fmt.Sprintf(" token %d", op.Token)
	}
	if op.File != "" {
		s += fmt.Sprintf(" %q at %d, %d bytes, length %d", op.File, op.Offset, len(op.Data), op.Length)
	}
	if op.Kind == history.View {
		s += fmt.Sprintf(" holders %v", op.Holders)
	}
	return s
}
