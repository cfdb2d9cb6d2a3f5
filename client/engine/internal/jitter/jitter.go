// Package jitter draws the pauses that keep clients from acting in step.
package jitter

import (
	"math/bits"
	"time"
)

// Rand is a source of randomness.
type Rand interface{ Uint64() uint64 }

// Backoff is exponential with full jitter: each pause is drawn uniformly from 0 to a bound that
// doubles. A fixed share of the bound would keep clients together that failed together.
type Backoff struct {
	attempts int
}

// Next returns the next pause. Its bound grows from lowest to highest.
func (b *Backoff) Next(rng Rand, lowest, highest time.Duration) time.Duration {
	bound := lowest
	for i := 0; i < b.attempts && bound < highest; i++ {
		bound *= 2
	}
	b.attempts++
	return Uniform(rng, 0, min(bound, highest))
}

// Reset returns to the lowest bound.
func (b *Backoff) Reset() { b.attempts = 0 }

// Uniform draws from lowest to highest, both included.
func Uniform(rng Rand, lowest, highest time.Duration) time.Duration {
	n, _ := bits.Mul64(rng.Uint64(), uint64(highest-lowest)+1)
	return lowest + time.Duration(n)
}
