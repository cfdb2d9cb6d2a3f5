package engine

import (
	"cmp"
	"maps"
	"slices"
)

// sortedKeys is the package's only way to iterate over a map, so that nothing depends on map order.
func sortedKeys[K cmp.Ordered, V any](m map[K]V) []K { return slices.Sorted(maps.Keys(m)) }
