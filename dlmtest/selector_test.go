package dlmtest_test

import (
	"slices"
	"testing"

	"dlm/client"
	"dlm/test/kit/selectorcases"
)

func withSharedCases(t *testing.T, test func(*testing.T, *client.Session, selectorcases.Table)) {
	table := selectorcases.Load(t, "..")
	withPool(t, func(t *testing.T, c *client.Client, s *client.Session) {
		var slots []client.SlotSpec
		for _, slot := range table.Slots {
			slots = append(slots, client.SlotSpec{Name: slot.Name, Attributes: slot.Attributes})
		}
		_, err := c.ApplyInventory(t.Context(), "lab", slots)
		must(t, err)
		test(t, s, table)
	})
}

func TestGrantsFollowTheSharedCases(t *testing.T) {
	withSharedCases(t, func(t *testing.T, s *client.Session, table selectorcases.Table) {
		for _, c := range table.Valid {
			count := uint64(len(c.Matches))
			_, err := s.TryLock(t.Context(), "lab", client.Select(c.Selector), client.Weight(count+1))
			wantFailure(t, err, client.ErrPermits)
			if count == 0 {
				continue
			}
			l, err := s.TryLock(t.Context(), "lab", client.Select(c.Selector), client.Weight(count))
			must(t, err)
			var got []string
			for _, slot := range l.NamedSlots() {
				got = append(got, slot.Name)
			}
			if !slices.Equal(got, c.Matches) {
				t.Errorf("%q: got %v, want %v", c.Selector, got, c.Matches)
			}
			must(t, l.Unlock(t.Context()))
		}
		for _, selector := range table.Invalid {
			_, err := s.TryLock(t.Context(), "lab", client.Select(selector))
			wantFailure(t, err, client.ErrInvalid)
		}
	})
}

func TestReentryFollowsTheSharedCases(t *testing.T) {
	withSharedCases(t, func(t *testing.T, s *client.Session, table selectorcases.Table) {
		for _, slot := range table.Slots {
			outer, err := s.TryLock(t.Context(), "lab", client.Select("name="+slot.Name))
			must(t, err)
			for _, c := range table.Valid {
				inner, err := s.TryLock(t.Context(), "lab", client.Select(c.Selector), client.Reentrant())
				if !slices.Contains(c.Matches, slot.Name) {
					wantFailure(t, err, client.ErrAlreadyHeld)
					continue
				}
				if err != nil || inner.Token() != outer.Token() {
					t.Fatalf("%q does not join the hold of %s: %v", c.Selector, slot.Name, err)
				}
				must(t, inner.Unlock(t.Context()))
			}
			must(t, outer.Unlock(t.Context()))
		}
	})
}
