package spec

import "time"

// Chooser is the source of randomness for generating a plan: a seed's stream, or a property test that
// shrinks its draws. A smaller draw should mean less of everything, so that shrinking simplifies the
// plan.
type Chooser interface {
	// Uint64 returns any number, and IntN a number in [0, n).
	Uint64() uint64
	IntN(n int) int
	// Chance returns true with a probability of ppm parts per million.
	Chance(ppm int) bool
	// Between is uniform in [low, high]. Tail is long-tailed: usually near low, occasionally near
	// high.
	Between(low, high time.Duration) time.Duration
	Tail(low, high time.Duration) time.Duration
	// Times generates a list by calling draw between least and most times. draw must use the Chooser
	// that it is given, so that shrinking can remove one element without changing the others.
	Times(least, most int, draw func(Chooser))
}
