package core_test

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"

	dlmv1 "dlm/api/dlm/v1"
)

// A session has several holds of each lock, which are revoked and released in a drawn order. Its
// renewals list each revoked hold until that very hold is released, also after its block has ended (G2).
func TestEachRevocationNeedsItsOwnAcknowledgement(t *testing.T) {
	for seed := range uint64(20) {
		t.Run(fmt.Sprint("seed=", seed), func(t *testing.T) {
			revokeAndRelease(tell(t), rand.New(rand.NewPCG(seed, 1)))
		})
	}
}

func revokeAndRelease(w *teller, rng *rand.Rand) {
	holder := w.open()
	several := func(a *dlmv1.Acquire) { a.Several = true }
	var unreleased []grant
	revoked := map[uint64]bool{}
	for step := range 60 {
		lock := lockNames[rng.IntN(2)]
		switch action := rng.IntN(8); {
		case action < 3 || len(unreleased) == 0:
			acquire := holder.lock(lock, shared, several, try)
			w.send(acquire)
			if a := w.to(acquire); a.GetReason() == dlmv1.Reason_REASON_OK {
				unreleased = append(unreleased, grant{holder.id, lock, a.GetToken()})
			}
		case action < 5:
			i := rng.IntN(len(unreleased))
			w.send(holder.unlock(unreleased[i].lock, unreleased[i].token))
			unreleased = slices.Delete(unreleased, i, i+1)
		case action == 5:
			w.send(w.open().revoke(lock, rng.IntN(2) == 0))
			for _, g := range unreleased {
				if g.lock == lock {
					revoked[g.token] = true
				}
			}
		case action == 6:
			w.at(w.now + 6) // twice outlasts a block
		default:
			w.restart()
		}
		var listed []grant
		for _, loss := range w.ask(holder.keepAlive(), dlmv1.Reason_REASON_OK).GetLosses() {
			listed = append(listed, grant{holder.id, loss.GetLock(), loss.GetToken()})
		}
		want := slices.DeleteFunc(slices.Clone(unreleased), func(g grant) bool { return !revoked[g.token] })
		if !slices.Equal(listed, want) {
			w.t.Fatalf("step %d: the renewal lists the losses %v, want %v", step, listed, want)
		}
	}
}
