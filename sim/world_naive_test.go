package sim_test

import (
	"strings"
	"testing"

	"dlm/sim/plan"
	"dlm/sim/run"
)

// Log version 1 was unsafe for a client that counts its lease from any answer. The lease checker
// detects that from the client's own claims, independently of the other checkers.
func TestNaiveClientExposesUnsafeLease(t *testing.T) {
	for seed := range uint64(40) {
		p := plan.Expand(seed + 1)
		p.Config.Naive, p.Config.OldLives, p.Faults = 3, 1000, nil
		if r := run.Run(p, nil); r.Failure != nil {
			if r.Failure.Number != "G2" || !strings.Contains(r.Failure.Text, "says that it holds") {
				t.Fatalf("seed %d: %v", seed+1, r.Failure)
			}
			return
		}
	}
	t.Error("no naive client has believed in a revoked lock for too long")
}
