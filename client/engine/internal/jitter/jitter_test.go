package jitter

import (
	"math/rand/v2"
	"testing"
	"time"
)

func TestBackoffGrowsAndIsBounded(t *testing.T) {
	rng := rand.New(rand.NewPCG(1, 1))
	const lowest, highest = 20 * time.Millisecond, 2 * time.Second
	for n := range 12 {
		bound := min(lowest<<n, highest)
		var least, most time.Duration = highest, 0
		for range 500 {
			b := Backoff{attempts: n}
			p := b.Next(rng, lowest, highest)
			if p < 0 || p > bound {
				t.Fatalf("attempt %d: pause %v, bound %v", n, p, bound)
			}
			least, most = min(least, p), max(most, p)
		}
		if most < bound*9/10 || least > bound/10 {
			t.Errorf("attempt %d: pauses from %v to %v are not spread over 0 to %v", n, least, most, bound)
		}
	}
	b := Backoff{attempts: 1 << 20}
	if p := b.Next(rng, lowest, highest); p > highest {
		t.Errorf("pause %v", p)
	}
}
