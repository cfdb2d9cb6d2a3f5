package container

import (
	"cmp"
	"slices"
	"sort"
	"strings"
)

// NameSet is a set of names, as sorted ranges that do not overlap. A listing seeks from one range to
// the next, so its work does not depend on the names outside of the set.
type NameSet []NameRange

// NameRange has the names with from <= name < to.
type NameRange struct{ From, To string }

// No name contains these bytes. Appended to a name, they give the upper bound of a range.
const (
	pastName   = "\x00"
	pastPrefix = "\xff"
)

func PrefixRange(prefix string) NameRange { return NameRange{prefix, prefix + pastPrefix} }

// PatternRange returns the names that a pattern matches: a name, or a prefix that ends in *.
func PatternRange(pattern string) NameRange {
	if prefix, wildcard := strings.CutSuffix(pattern, "*"); wildcard {
		return PrefixRange(prefix)
	}
	return NameRange{pattern, pattern + pastName}
}

// Outermost drops the ranges that lie within others. The ranges of two patterns are always either
// nested or disjoint, so the result has no overlaps.
func Outermost(ranges []NameRange) (set NameSet) {
	slices.SortFunc(ranges, func(a, b NameRange) int {
		return cmp.Or(strings.Compare(a.From, b.From), strings.Compare(b.To, a.To))
	})
	for _, r := range ranges {
		if len(set) == 0 || r.From >= set[len(set)-1].To {
			set = append(set, r)
		}
	}
	return set
}

func (s NameSet) Has(name string) bool {
	i := sort.Search(len(s), func(i int) bool { return name < s[i].To })
	return i < len(s) && s[i].From <= name
}

func (s NameSet) HasAll() bool { return len(s) == 1 && s[0] == PrefixRange("") }

// Narrow returns the names that have the prefix and sort after the name `after`.
func (s NameSet) Narrow(prefix, after string) (set NameSet) {
	from, to := max(prefix, after+pastName), prefix+pastPrefix
	for _, r := range s {
		if r = (NameRange{max(r.From, from), min(r.To, to)}); r.From < r.To {
			set = append(set, r)
		}
	}
	return set
}

// Patterns returns the patterns from whose ranges the set was made.
func (s NameSet) Patterns() (all []string) {
	for _, r := range s {
		if strings.HasSuffix(r.To, pastPrefix) {
			r.From += "*"
		}
		all = append(all, r.From)
	}
	return all
}
