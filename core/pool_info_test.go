package core

import (
	"slices"
	"testing"

	dlmv1 "dlm/api/dlm/v1"
)

func TestBlockedPoolsAreReported(t *testing.T) {
	seen := 0
	for seed := range uint64(500) {
		w := drawWaitWorld(t, seed)
		var want []string
		for _, p := range w.c.Pools() {
			l, missing := w.get(p.Pool), uint64(0)
			if len(l.Waiters) > 0 {
				missing = slotsMissing(l, upgradeFirst(l)[0])
			}
			if p.MissingSlots != missing || p.DelayedUntil != l.DelayedUntil {
				t.Fatalf("seed %d: %v disagrees with its lock %v", seed, p, l)
			}
			isFree := func(slot uint64) bool { return !p.Exclusive && !slices.Contains(dlmv1.SlotNumbers(p.Held), slot) }
			if missing > 0 && slices.ContainsFunc(usableSlots(p, &dlmv1.Waiter{}), isFree) {
				want = append(want, p.Pool)
			}
		}
		b := w.ranking("root", &dlmv1.Browse_Ranking{})
		isNamed := func(p *dlmv1.PoolInfo, name string) bool { return p.Pool == name }
		if !slices.EqualFunc(b.Blocked, want, isNamed) || b.BlockedPools != uint64(len(want)) {
			t.Fatalf("seed %d: %d pools are blocked: %v, want %v", seed, b.BlockedPools, b.Blocked, want)
		}
		seen += len(want)
	}
	if seen < 10 {
		t.Errorf("only %d blocked pools were drawn", seen)
	}
}

func TestDisabledSlotsAreCounted(t *testing.T) {
	seen := uint64(0)
	for seed := range uint64(100) {
		w := drawWaitWorld(t, seed)
		slots, want := uint64(0), []string{}
		for _, p := range w.c.Pools() {
			slots += uint64(len(p.Disabled))
			if len(p.Disabled) > 0 && len(want) == 0 {
				want = append(want, p.Pool)
			}
		}
		b := w.ranking("root", &dlmv1.Browse_Ranking{Limit: 1})
		isNamed := func(p *dlmv1.PoolInfo, name string) bool { return p.Pool == name }
		if b.DisabledSlots != slots || !slices.EqualFunc(b.WithDisabled, want, isNamed) {
			t.Fatalf("seed %d: %d slots are disabled, first in %v; want %d, in %v", seed, b.DisabledSlots, b.WithDisabled, slots, want)
		}
		seen += slots
	}
	if seen < 10 {
		t.Errorf("only %d disabled slots were drawn", seen)
	}
}
