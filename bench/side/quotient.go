package side

import "fmt"

// quotient compares two medians. It divides them as they are printed, so that a reader can check it.
// The zero value means that there is nothing to compare.
type quotient struct {
	known       bool
	value       float64
	least, most float64 // of single rounds
}

// divide widens the range to include the quotient, which rounding or a failed round can put outside.
func divide(a, b string, least, most float64) quotient {
	if parseFigure(b) == 0 {
		return quotient{}
	}
	value := parseFigure(a) / parseFigure(b)
	return quotient{known: true, value: value, least: min(least, value), most: max(most, value)}
}

// quotient divides the median of peer a by that of peer b.
func (r *Results) quotient(workload, a, b string, of metric) quotient {
	rounds, ok := r.Ratio(workload, a, b, of)
	if !ok {
		return quotient{}
	}
	x, _ := r.Of(workload, a, of)
	y, _ := r.Of(workload, b, of)
	return divide(number(x.Median), number(y.Median), rounds.Least, rounds.Most)
}

// roundsDisagree reports whether the printed range includes 1: neither side was ahead in every round.
func (q quotient) roundsDisagree() bool {
	return parseFigure(factor(q.least)) <= 1 && parseFigure(factor(q.most)) >= 1
}

// String is the quotient without its range: "2.70 x", or "1.02 x, no clear winner".
func (q quotient) String() string {
	switch {
	case !q.known:
		return "-"
	case q.roundsDisagree():
		return ratio(q.value) + ", no clear winner"
	}
	return ratio(q.value)
}

// withRange adds the range, unless all rounds agree.
func (q quotient) withRange() string {
	least, most := factor(q.least), factor(q.most)
	if least == most {
		return q.String()
	}
	return fmt.Sprintf("%s (%s to %s)", q, least, most)
}

// winner names the peer with the best median, unless another one matched it in some round.
func (r *Results) winner(workload string, peers []About, of metric, lowerIsBetter bool) string {
	best := r.best(workload, peers, of, lowerIsBetter).Name
	for _, p := range peers {
		if p.Name == best {
			continue
		}
		// A page may print either quotient, and they round differently.
		if r.quotient(workload, best, p.Name, of).roundsDisagree() || r.quotient(workload, p.Name, best, of).roundsDisagree() {
			return ""
		}
	}
	return best
}
