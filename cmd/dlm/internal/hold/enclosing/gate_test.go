package enclosing

import (
	"fmt"
	"testing"

	"dlm/cmd/dlm/internal/cli/exit"
)

func TestGateCountsPermits(t *testing.T) {
	counted := func(within, permits, weight uint64) Entry {
		return Entry{Within: within, Shared: true, Permits: permits, Weight: weight}
	}
	const busy = exit.NotAcquired
	for _, c := range []struct {
		name    string
		outer   Entry
		entries []Entry // admitted ones get the IDs 1, 2, ...
		last    int     // exit code of the last entry; all others are admitted
	}{
		{"siblings share the outer weight", counted(0, 4, 2), []Entry{counted(0, 4, 1), counted(0, 4, 1), counted(0, 4, 1)}, busy},
		{"more than the outer weight", counted(0, 2, 1), []Entry{counted(0, 2, 2)}, busy},
		{"a child does not wait for its parent", counted(0, 2, 1), []Entry{counted(0, 2, 1), counted(1, 2, 1), counted(2, 2, 1)}, 0},
		{"children share their parent's weight", counted(0, 4, 4), []Entry{counted(0, 4, 1), counted(1, 4, 1), counted(1, 4, 1)}, busy},
		{"--shared in between adds no permits", counted(0, 2, 1), []Entry{{Shared: true}, {Shared: true}, counted(1, 2, 1), counted(2, 2, 1)}, busy},
		{"an exclusive hold has all permits", Entry{}, []Entry{counted(0, 3, 2), counted(0, 3, 1), counted(0, 3, 1)}, busy},
		{"exclusive commands under two shared ones", Entry{}, []Entry{{Shared: true}, {Shared: true}, {Within: 1}, {Within: 2}}, busy},
		{"an exclusive command under another one", Entry{}, []Entry{{}, {Within: 1, Shared: true}, {Within: 2}}, 0},
		{"siblings disagree", Entry{}, []Entry{counted(0, 3, 1), counted(0, 4, 1)}, exit.Usage},
		{"another size", counted(0, 2, 1), []Entry{counted(0, 3, 1)}, exit.Usage},
		{"a weight above the size", Entry{}, []Entry{counted(0, 2, 3)}, exit.Usage},
		{"under a hold without permits", Entry{Shared: true}, []Entry{counted(0, 2, 1)}, exit.Usage},
	} {
		g := &gate{outer: admitted{Entry: c.outer}}
		for i, e := range c.entries {
			e.Try = true
			got, want := 0, 0
			if _, err := g.enter(e, nil); err != nil {
				got = exit.CodeOf(err)
			}
			if i == len(c.entries)-1 {
				want = c.last
			}
			if got != want {
				t.Errorf("%s: entry %d has exit code %d, want %d", c.name, i+1, got, want)
			}
		}
	}
}

func TestGateDividesSlots(t *testing.T) {
	counted := func(within, weight uint64) Entry {
		return Entry{Within: within, Shared: true, Permits: 8, Weight: weight, Try: true}
	}
	for want, outer := range map[string]admitted{
		"[[2] [5 7] [5]]": {Entry: counted(0, 3), slots: []uint64{2, 5, 7}},
		"[[0] [1 2] [1]]": {},                     // an exclusive hold
		"[[] [] []]":      {Entry: counted(0, 3)}, // from a cluster that assigns none
	} {
		g := &gate{outer: outer}
		var got [][]uint64
		for _, e := range []Entry{counted(0, 1), counted(0, 2), counted(2, 1)} {
			id, err := g.enter(e, nil)
			if err != nil {
				t.Fatal(err)
			}
			got = append(got, g.slotsOf(id))
		}
		if fmt.Sprint(got) != want {
			t.Errorf("got %v, want %s", got, want)
		}
	}
}

func TestGateKnowsAncestorsBeyondAnEntryThatLeft(t *testing.T) {
	g := &gate{}
	for within := range uint64(2) {
		if _, err := g.enter(Entry{Within: within, Try: true}, nil); err != nil {
			t.Fatal(err)
		}
	}
	g.leave(2)
	if _, err := g.enter(Entry{Within: 2, Try: true}, nil); err != nil {
		t.Error(err)
	}
}
