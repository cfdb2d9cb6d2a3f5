package core

import (
	"fmt"
	"math"
	"strings"
	"testing"

	dlmv1 "dlm/api/dlm/v1"
)

func slotsOf(ranges []*dlmv1.SlotRange) string {
	var texts []string
	for _, r := range ranges {
		texts = append(texts, fmt.Sprintf("%d+%d", r.First, r.Count))
	}
	return strings.Join(texts, " ")
}

func (x *table) takeSlots(s, permits, weight uint64) *dlmv1.Answer {
	x.t.Helper()
	op := counted(permits, weight)
	op.Several = true
	a := x.do(s, op)
	x.want(a, ok)
	return a
}

func TestSlotsOfAHugeWeight(t *testing.T) {
	x := newTable(t)
	s := x.open(1)
	first := x.takeSlots(s, math.MaxUint64, 2)
	x.takeSlots(s, math.MaxUint64, 1)
	x.want(x.do(s, &dlmv1.Release{Lock: "l", Token: first.Token}), ok)
	got := slotsOf(x.takeSlots(s, math.MaxUint64, math.MaxUint64-1).Slots)
	if want := fmt.Sprintf("0+2 3+%d", uint64(math.MaxUint64-3)); got != want {
		t.Errorf("got %q, want %q", got, want)
	}
}

// A hold that would be too scattered gets its permits, but no slots. Later holds get those.
func TestScatteredSlots(t *testing.T) {
	const permits = 4 * maxSlotRanges
	x := newTable(t)
	s := x.open(1)
	var tokens []uint64
	for range 2 * maxSlotRanges {
		tokens = append(tokens, x.takeSlots(s, permits, 1).Token)
	}
	for i := 0; i < len(tokens); i += 2 {
		x.want(x.do(s, &dlmv1.Release{Lock: "l", Token: tokens[i]}), ok)
	}
	if got := x.takeSlots(s, permits, maxSlotRanges+1).Slots; got != nil {
		t.Errorf("got %d ranges, want none", len(got))
	}
	if got := x.takeSlots(s, permits, maxSlotRanges).Slots; len(got) != maxSlotRanges || got[0].First != 0 {
		t.Errorf("got %s, want the %d gaps", slotsOf(got), maxSlotRanges)
	}
}
