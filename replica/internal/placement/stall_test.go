package placement

import "testing"

func TestMovedInVain(t *testing.T) {
	three := &View{Voters: []uint64{1, 2, 3}}
	five := &View{Voters: []uint64{1, 2, 3, 4, 5}}
	for name, c := range map[string]struct {
		term           uint64
		stall          stall
		orphaned, want bool
	}{
		"elected again":                          {6, stall{applied: 8}, true, true},
		"the call to campaign was lost":          {2, stall{applied: 8}, false, false},
		"a successor has committed":              {6, stall{applied: 9}, true, false},
		"it has, but clients will repeat theirs": {6, stall{applied: 9}, false, true},
	} {
		m := Monitor{blockedIn: 2, blockedAfter: 8, term: c.term, stall: c.stall}
		if got := m.MovedInVain(minCooldown-1, three, c.orphaned); got != c.want {
			t.Errorf("%s: got %t", name, got)
		}
		if m.MovedInVain(minCooldown-1, five, c.orphaned) {
			t.Errorf("%s: it counts with five voters", name)
		}
		if m.MovedInVain(minCooldown, three, c.orphaned) {
			t.Errorf("%s: it still counts after the cooldown", name)
		}
	}
}

func TestUndeliveredEndsWithTheCooldown(t *testing.T) {
	m := Monitor{blockedAt: minCooldown, blockedBytes: 2800}
	if got := m.Undelivered(2*minCooldown - 1); got != 2800 {
		t.Errorf("during the cooldown: got %d", got)
	}
	if got := m.Undelivered(2 * minCooldown); got != 0 {
		t.Errorf("after the cooldown: got %d", got)
	}
}
