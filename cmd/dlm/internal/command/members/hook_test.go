package members

import (
	"slices"
	"testing"

	"dlm/cmd/dlm/internal/view/memberview"
)

// A hook runs at every sync, so it must leave alone what an operator has added to the cluster.
func TestSyncRemovesOnlySurplusPods(t *testing.T) {
	h := hook{pods: []string{"dlm2-0", "dlm2-1"}}
	surplus := []string{"dlm2-2", "dlm2-10"}
	var all []memberview.Member
	for _, name := range slices.Concat(h.pods, surplus, []string{"", "vm-2", "dlm-2", "dlm2-old-2", "dlm2-"}) {
		m := memberview.Member{ID: "of " + name, Name: name}
		if got := h.isSurplus(m); got != slices.Contains(surplus, name) {
			t.Errorf("%q is surplus: %t", name, got)
		}
		all = append(all, m)
	}
	want := []string{"dlm2-0", "dlm2-1", "of ", "of vm-2", "of dlm-2", "of dlm2-old-2", "of dlm2-"}
	if got := h.staying(all); !slices.Equal(got, want) {
		t.Errorf("%q stay, want %q", got, want)
	}
}
