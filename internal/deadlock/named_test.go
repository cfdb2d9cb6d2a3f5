package deadlock

import (
	"fmt"
	"math/bits"
	"testing"

	"pgregory.net/rapid"

	dlmv1 "dlm/api/dlm/v1"
)

// nameSlots turns a drawn semaphore into a named pool of four slots.
func nameSlots(t *rapid.T, l *Lock) {
	l.Pool = &Pool{Size: 4, Named: true}
	for i, h := range l.Holders {
		h.Slots = []SlotRange{{uint64(i), 1}}
	}
	var waiters []*Waiter
	for _, w := range l.Waiters {
		part := *w
		if w.Mode == Shared {
			part.Weight = rapid.Uint64Range(1, 2).Draw(t, "weight")
			part.Matches = []byte{rapid.ByteMax(15).Draw(t, "matches")}
		}
		if w.Replaces == 0 {
			waiters = append(waiters, &part)
		}
	}
	l.Waiters = waiters
}

func (n naiveSearch) blockedByClaims(l *Lock, i int) bool {
	claims := func(w *Waiter) (slots byte, needs int) {
		switch {
		case w.Mode == Exclusive:
			return 15, 4
		case bits.OnesCount8(w.Matches[0]) < int(w.Weight):
			return 0, 0
		}
		return w.Matches[0], int(w.Weight)
	}
	left, needs := claims(l.Waiters[i])
	for _, older := range l.Waiters[:i] {
		if claimed, _ := claims(older); n.stuck[idOf(older)] {
			left &^= claimed
		}
	}
	for _, h := range l.Holders {
		if !n.horizon.includes(h.HoldDeadline) && n.pinned(l.Name, h) {
			left &^= 1 << h.Slots[0].First
		}
	}
	return bits.OnesCount8(left) < needs
}

// Session 1 holds "db" and wants a phone. Session 2 has phone 0 and waits for "db". Session 3 is ahead of 1.
func TestDeadlockInNamedPool(t *testing.T) {
	for _, c := range []struct {
		name         string
		ahead, wants byte
		weightAhead  uint64
		blockedBy    uint64
	}{
		{"passes a waiter for the pinned phone", 0b001, 0b010, 1, 0},
		{"only the pinned phone matches", 0b100, 0b001, 1, 2},
		{"a stuck waiter claims the free phone", 0b011, 0b010, 2, 3},
		{"that waiter lacks slots in service", 0b011, 0b010, 3, 0},
	} {
		label := func(session uint64) string { return fmt.Sprint("job host pid ", session) }
		shared := dlmv1.Mode_MODE_SHARED
		db := &dlmv1.LockInfo{
			Lock: "db", Holders: []*dlmv1.Holder{{Session: 1, Label: label(1), Token: 1}},
			Waiters: []*dlmv1.Waiter{{Session: 2, Label: label(2)}},
		}
		phones := &dlmv1.LockInfo{
			Lock: "phones", Pool: &dlmv1.PoolInfo{Size: 3, Named: true},
			Holders: []*dlmv1.Holder{{Session: 2, Label: label(2), Token: 2, Mode: shared, Weight: 1, Slots: []*dlmv1.SlotRange{{Count: 1}}}},
			Waiters: []*dlmv1.Waiter{
				{Session: 3, Label: label(3), Mode: shared, Weight: c.weightAhead, Matches: []byte{c.ahead}},
				{Session: 1, Label: label(1), Mode: shared, Weight: 1, Matches: []byte{c.wants}},
			},
		}
		got := uint64(0)
		for _, step := range graphOf([]*dlmv1.LockInfo{phones, db}).Report().Cycle {
			if step.Session == 1 {
				got = step.BlockedBy
			}
		}
		if got != c.blockedBy {
			t.Errorf("%s: session 1 is blocked by %d, want %d", c.name, got, c.blockedBy)
		}
	}
}
