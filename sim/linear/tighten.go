package linear

import (
	"cmp"
	"fmt"
	"slices"

	"dlm/sim/history"
)

// tighten narrows the interval of each grant, using constraints that every valid order satisfies.
// Tokens are granted in ascending order. A grant follows every use of earlier conflicting holds, and
// precedes every use of its own hold. This excludes most invalid orders and no valid one. If an
// interval becomes empty, tighten describes the violation.
func (m spec) tighten(calls []*call) (wrong string) {
	var grants []*call
	for _, c := range calls {
		if c.Kind == history.Grant {
			grants = append(grants, c)
		}
	}
	slices.SortFunc(grants, func(a, b *call) int { return cmp.Compare(a.Token, b.Token) })
	uses := useSpans(calls)
	from := int64(0)
	for i, g := range grants {
		for _, before := range grants[:i] {
			if before.Lock == g.Lock && !(before.Shared && g.Shared) {
				g.from = max(g.from, m.holds[before.Token].Ends, uses[before.Token].last)
			}
		}
		g.from = max(g.from, from)
		from = g.from
	}
	by := int64(history.Never)
	for _, g := range slices.Backward(grants) {
		if n, ok := uses[g.Token]; ok {
			g.by = min(g.by, n.first)
		}
		g.by = min(g.by, by)
		by = g.by
		if g.from > g.by {
			return fmt.Sprintf(
				"token %d of %q was granted after %.6f by what came before it, and before %.6f by what came after it",
				g.Token, g.Lock, float64(g.from)/1e9, float64(g.by)/1e9)
		}
	}
	return ""
}

// useSpan bounds when a hold was in use: it had begun by first, and had not ended at last.
type useSpan struct{ first, last int64 }

// useSpans returns the useSpan of each token that some call requires.
func useSpans(calls []*call) map[uint64]useSpan {
	all := map[uint64]useSpan{}
	for _, c := range calls {
		for _, token := range requiredTokens(c.Op) {
			n, ok := all[token]
			if !ok {
				n.first = history.Never
			}
			all[token] = useSpan{min(n.first, c.by), max(n.last, c.from)}
		}
	}
	return all
}
