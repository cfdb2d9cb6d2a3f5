package replica

import (
	"slices"
	"testing"

	dlmv1 "dlm/api/dlm/v1"
)

func TestSeniorityAfterRemoval(t *testing.T) {
	table := &dlmv1.Members{Members: []*dlmv1.Member{
		{Id: 1, Address: "a"}, {Id: 2, Address: "b"}, {Id: 3, Address: "c"}, {Id: 4, Address: "d"}, {Id: 5, Address: "c"},
	}}
	for _, c := range []struct {
		name               string
		removed, successor uint64
		want               []uint64
	}{
		{"no successor", 2, 0, []uint64{1, 3, 4, 5}},
		{"a named successor", 2, 5, []uint64{1, 5, 3, 4}},
		{"a senior successor keeps its place", 4, 1, []uint64{1, 2, 3, 5}},
		{"the successor has left", 2, 9, []uint64{1, 3, 4, 5}},
		{"a member has taken its address", 3, 0, []uint64{1, 2, 5, 4}},
		{"the operator names another", 3, 4, []uint64{1, 2, 4, 5}},
	} {
		r := roster{table: table, membership: &membership{successors: map[uint64]uint64{c.removed: c.successor}}}
		if got := r.without([]uint64{1, 2, 3, 4, 5}, c.removed); !slices.Equal(got, c.want) {
			t.Errorf("%s: %v, want %v", c.name, got, c.want)
		}
	}
}
