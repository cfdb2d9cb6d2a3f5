package simdisk

import (
	"cmp"
	"maps"
	"slices"
)

// sortedKeys must be used for all map iteration in this package, to keep runs deterministic.
func sortedKeys[K cmp.Ordered, V any](m map[K]V) []K { return slices.Sorted(maps.Keys(m)) }
