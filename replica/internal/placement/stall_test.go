package placement

import "testing"

func TestMovedInVain(t *testing.T) {
	three := &View{Voters: []uint64{1, 2, 3}}
	five := &View{Voters: []uint64{1, 2, 3, 4, 5}}
	for name, c := range map[string]struct {
		term  uint64
		stall stall
		want  bool
	}{
		"elected again":                 {6, stall{applied: 8}, true},
		"the call to campaign was lost": {2, stall{applied: 8}, false},
		"a successor has committed":     {6, stall{applied: 9}, true},
		"and the client is away":        {6, stall{applied: 9, orphaned: minOrphaned - 1}, true},
		"and the client is gone":        {6, stall{applied: 9, orphaned: minOrphaned}, false},
		"only the client is gone":       {6, stall{applied: 8, orphaned: minOrphaned}, true},
	} {
		m := Monitor{blockedIn: 2, blockedAfter: 8, term: c.term, stall: c.stall}
		if got := m.MovedInVain(minCooldown-1, three); got != c.want {
			t.Errorf("%s: got %t", name, got)
		}
		if m.MovedInVain(minCooldown-1, five) {
			t.Errorf("%s: it counts with five voters", name)
		}
		if m.MovedInVain(minCooldown, three) {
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
