package admission

import (
	"slices"
	"testing"

	"pgregory.net/rapid"

	dlmv1 "dlm/api/dlm/v1"
	_ "dlm/test/kit/seeded"
)

// Another CA's certificate is enough for every ID that the cluster has admitted, and for no other.
func TestAcceptsOtherCA(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		ids := rapid.Permutation([]uint64{1, 2, 3, 4, 5, 6}).Draw(t, "ids")
		voters := rapid.IntRange(1, 3).Draw(t, "voters")
		members := voters + rapid.IntRange(0, 1).Draw(t, "learners")
		admitted := members + rapid.IntRange(0, 1).Draw(t, "removed")
		self := &Hello{Member: ids[0], Voters: ids[:voters], Members: &dlmv1.Members{Removed: ids[members:admitted]}}
		if members > 1 { // a sole voter may have no record of itself
			for _, id := range ids[:members] {
				self.Members.Members = append(self.Members.Members, &dlmv1.Member{Id: id})
			}
		}
		for _, peer := range append(ids, 0) {
			if got, want := AcceptsOtherCA(self, peer), slices.Contains(ids[:admitted], peer); got != want {
				t.Fatalf("peer %d of %v: got %v, want %v", peer, self, got, want)
			}
		}
	})
	if !AcceptsOtherCA(&Hello{Member: 7}, 1) {
		t.Error("a joiner without state refuses the leader")
	}
}
