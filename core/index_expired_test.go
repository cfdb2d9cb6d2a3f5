package core

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	dlmv1 "dlm/api/dlm/v1"
)

func expiring(c *Core, session uint64) []*dlmv1.Loss {
	op := &dlmv1.ListHolds{Session: session, Expiring: true}
	return c.Read(&dlmv1.Read{Op: &dlmv1.Read_ListHolds{ListHolds: op}}).GetLosses()
}

// A client that never releases costs bounded memory, and its losses survive a snapshot. One of an older
// format has only the latest.
func TestExpiredHoldsAreBounded(t *testing.T) {
	x := newTable(t)
	s, last := x.open(1), uint64(0)
	for i := range expiredKept + 5 {
		last = x.do(s, &dlmv1.Acquire{Lock: fmt.Sprint(i), HoldLimitNanos: uint64(time.Millisecond)}).GetToken()
	}
	x.entry(uint64(time.Second))
	for version, want := range map[uint64]int{Version12: expiredKept, Version11: lossesKept} {
		x.c.version = version
		restored, err := Restore(x.c.Snapshot())
		if err != nil {
			t.Fatal(err)
		}
		if losses := expiring(restored, s); len(losses) != want || losses[want-1].GetToken() != last {
			t.Errorf("version %d: %d losses, want the latest %d", version, len(losses), want)
		}
	}
}

// However often the table is restored, a session lists exactly the holds that it has lost and not released.
// The image is taken while the session changes.
func TestDrawnLossesAcrossSnapshots(t *testing.T) {
	for seed := range uint64(20) {
		rng, x := rand.New(rand.NewPCG(seed, 0)), newTable(t)
		s := x.open(1)
		var unreleased []uint64
		step := func() {
			if len(unreleased) > 0 && rng.IntN(3) == 0 {
				i := rng.IntN(len(unreleased))
				x.do(s, &dlmv1.Release{Lock: "a", Token: unreleased[i]})
				unreleased = slices.Delete(unreleased, i, i+1)
				return
			}
			unreleased = append(unreleased, x.do(s, &dlmv1.Acquire{Lock: "a", HoldLimitNanos: uint64(time.Millisecond)}).GetToken())
			x.entry(uint64(2 * time.Millisecond))
		}
		for range 20 {
			for range rng.IntN(10) {
				step()
			}
			want, image := slices.Clone(unreleased), x.c.BeginImage(64)
			var data []byte
			for done := false; !done; {
				step()
				var part []byte
				part, done = image.Next()
				data = append(data, part...)
			}
			restored, err := Restore(data)
			if err != nil {
				t.Fatal(err)
			}
			var got []uint64
			for _, l := range expiring(restored, s) {
				got = append(got, l.GetToken())
			}
			if !slices.Equal(got, want) {
				t.Fatalf("seed %d: a restored table lists the losses %v, want %v", seed, got, want)
			}
		}
	}
}
