package core

import (
	"math/rand/v2"
	"slices"
	"testing"

	dlmv1 "dlm/api/dlm/v1"
	"dlm/internal/inventory"
)

// An explanation is true if it names only parties that want the same slots, and if removing what it names,
// again and again, ends the wait.
func TestDrawnExplanationsInANamedPool(t *testing.T) {
	behind, missing := 0, 0
	for seed := range uint64(300) {
		r := rand.New(rand.NewPCG(seed, 0))
		x, operator := newLab(t)
		var last uint64
		for n := range byte(7) {
			last = x.open(2 + n)
			op := selecting([]string{"", "os=android", "name!=a", "name=a", "os=ios"}[r.IntN(5)], 1+r.Uint64N(2))
			if r.IntN(10) == 0 {
				op = exclusive("p")
			}
			x.do(last, op)
			if r.IntN(10) == 0 {
				x.do(operator, disable("p", r.Uint64N(3), ""))
			}
		}
		for {
			get := &dlmv1.GetLock{Lock: "p", Explain: true, ExplainSession: last}
			info := x.c.Read(&dlmv1.Read{Op: &dlmv1.Read_GetLock{GetLock: get}}).Lock
			if len(info.Explanations) == 0 {
				break
			}
			w, o := info.Waiters[len(info.Waiters)-1], info.Explanations[0].Obstacles[0]
			if wrong := wrongObstacle(info, w, o); wrong != "" {
				t.Fatalf("seed %d: %s: %v", seed, wrong, info)
			}
			switch {
			case o.MissingSlots > 0:
				missing++
				x.do(operator, &dlmv1.ChangePool{Pool: "p", Kind: dlmv1.ChangePool_KIND_ENABLE, Slots: []uint64{0, 1, 2}})
			case o.Behind != nil:
				behind++
				x.do(o.Behind.Session, &dlmv1.Close{})
			default:
				x.do(o.Holders[0].Session, &dlmv1.Close{})
			}
		}
	}
	if behind < 50 || missing < 10 {
		t.Errorf("only %d waits behind a claim, and %d for disabled slots", behind, missing)
	}
}

func wrongObstacle(info *dlmv1.LockInfo, w *dlmv1.Waiter, o *dlmv1.Obstacle) string {
	all := inventory.Below(3)
	wants := func(w *dlmv1.Waiter) inventory.Set {
		if w != nil && w.Mode == dlmv1.Mode_MODE_EXCLUSIVE {
			return all
		}
		return inventory.FromBitmap(w.GetMatches())
	}
	free := wants(w)
	for _, h := range info.Holders {
		has := (&hold{mode: h.Mode, options: &acquireOptions{slots: h.Slots}}).occupies()
		free = free.Without(has)
		named := slices.ContainsFunc(o.Holders, func(x *dlmv1.Holder) bool { return x.Token == h.Token })
		if named && !has.Overlaps(wants(w).Or(wants(o.Behind))) {
			return "it names a holder of other slots"
		}
	}
	enoughFree := free == all || w.Weight > 0 && free.Len() >= w.Weight
	switch {
	case o.MissingSlots != w.Weight-min(w.Weight, wants(w).Len()):
		return "the missing slots are wrong"
	case o.OnlyBehind != enoughFree:
		return "only_behind is wrong"
	case o.Behind == nil:
	case o.Behind.Place >= w.Place, wants(o.Behind).Len() < o.Behind.Weight, !wants(o.Behind).Overlaps(wants(w)):
		return "it names a waiter without a claim"
	case o.OnlyBehind && !wants(o.Behind).Overlaps(free):
		return "it names a waiter that claims no free slot"
	}
	return ""
}
