package divergence

import (
	"maps"
	"slices"
)

// sortedKeys is the only place where this package iterates over a map.
func sortedKeys[V any](m map[uint64]V) []uint64 { return slices.Sorted(maps.Keys(m)) }
