package model

import (
	"slices"
	"strings"
)

// splitTerm returns the key of a valid term, and what follows it.
func splitTerm(term string) (key, condition string) {
	condition = strings.TrimLeft(term, "abcdefghijklmnopqrstuvwxyz0123456789_")
	return strings.TrimSuffix(term, condition), condition
}

// compares reports whether a valid selector has a comparison.
func compares(selector string) bool {
	return slices.ContainsFunc(strings.Split(selector, ","), func(term string) bool {
		_, condition := splitTerm(term)
		return strings.HasPrefix(condition, ">=") || strings.HasPrefix(condition, "<")
	})
}

func meets(value, condition string) bool {
	if bound, found := strings.CutPrefix(condition, ">="); found {
		return isNumber(value) && !isBelow(value, bound)
	}
	if bound, found := strings.CutPrefix(condition, "<"); found {
		return isNumber(value) && isBelow(value, bound)
	}
	if other, found := strings.CutPrefix(condition, "!="); found {
		return value != other
	}
	return value == strings.TrimPrefix(condition, "=")
}

func isNumber(value string) bool {
	return strings.Trim(value, "0123456789.") == "" && !slices.Contains(strings.Split(value, "."), "")
}

// isBelow compares dotted numbers. It pads each pair of parts with zeros, to the same length.
func isBelow(a, b string) bool {
	for a != "" || b != "" {
		var x, y string
		x, a, _ = strings.Cut(a, ".")
		y, b, _ = strings.Cut(b, ".")
		x, y = strings.Repeat("0", len(y))+x, strings.Repeat("0", len(x))+y
		if x != y {
			return x < y
		}
	}
	return false
}
