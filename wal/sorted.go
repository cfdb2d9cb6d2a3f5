package wal

import (
	"cmp"
	"maps"
	"slices"
)

// sortedKeys must be used for every iteration over a map in this package, so that the simulated disk
// sees the same order of operations in every run.
func sortedKeys[K cmp.Ordered, V any](m map[K]V) []K { return slices.Sorted(maps.Keys(m)) }
