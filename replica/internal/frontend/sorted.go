package frontend

import (
	"cmp"
	"maps"
	"slices"
)

// These are the only places where this package iterates over a map, so that nothing depends on map
// order.

// sorted is all requests in order of identity.
func (t *requestTable) sorted() []*pending {
	all := make([]*pending, 0, len(t.open)+len(t.keyed))
	for _, p := range t.open {
		all = append(all, p)
	}
	for _, p := range t.keyed {
		all = append(all, p)
	}
	slices.SortFunc(all, func(a, b *pending) int { return a.id.compare(b.id) })
	return all
}

func sortedConns(m map[uint64]*conn) []uint64 { return slices.Sorted(maps.Keys(m)) }

func sortedIDs(m map[seqID]uint64) []seqID {
	ids := make([]seqID, 0, len(m))
	for id := range m {
		ids = append(ids, id)
	}
	slices.SortFunc(ids, func(a, b seqID) int {
		return cmp.Or(cmp.Compare(a.session, b.session), cmp.Compare(a.sequence, b.sequence))
	})
	return ids
}
