package proxy

import (
	"fmt"
	"hash/fnv"
	"math/rand/v2"
	"time"
)

// Partition drops everything.
func Partition(Message) Fate { return Fate{Fault: Drop} }

// First gives a fate to the first n messages that are like m, and passes all others.
func First(n int, m Message, f Fate) Rule {
	return func(got Message) Fate {
		if got != m || n == 0 {
			return Fate{}
		}
		n--
		return f
	}
}

// Every gives a fate to all messages that are like m, and passes all others.
func Every(m Message, f Fate) Rule { return First(-1, m, f) }

// Only applies a rule to the messages of one kind.
func Only(kind Kind, rule Rule) Rule {
	return func(m Message) Fate {
		if m.Kind != kind {
			return Fate{}
		}
		return rule(m)
	}
}

// Drawn injects one of the faults into one message in every oneIn, with delays of up to longest. The
// fate of the nth request or answer of a kind depends only on the seed, the name and n. So a seed
// repeats its faults, however the messages of different kinds and clients interleave.
func Drawn(seed uint64, name string, faults []Fault, oneIn int, longest time.Duration) Rule {
	sourceOf := sources(seed, name)
	return func(m Message) Fate {
		source := sourceOf(m)
		if m.Kind == Other || m.Kind == Notice || source.IntN(oneIn) != 0 {
			return Fate{}
		}
		return Fate{
			Fault:    faults[source.IntN(len(faults))],
			After:    time.Duration(source.Int64N(int64(longest))),
			Response: Responses[source.IntN(len(Responses))],
		}
	}
}

// Spaced passes a request and its answer after each fault that a rule gives to their kind.
func Spaced(rule Rule) Rule {
	sparing := map[Kind]bool{}
	return func(m Message) Fate {
		if sparing[m.Kind] {
			sparing[m.Kind] = !m.Answer
			return Fate{}
		}
		fate := rule(m)
		sparing[m.Kind] = fate.Fault != Pass
		return fate
	}
}

// Balance chooses the member for a request. A proxy never calls it concurrently.
type Balance func(Kind) (member int)

// Streaks gives each member up to longest requests of a kind in a row, and then turns to the next.
// That is how a client sees round robin while other clients use the same load balancer.
func Streaks(seed uint64, name string, members, longest int) Balance {
	sourceOf := sources(seed, name)
	member, left := map[Kind]int{}, map[Kind]int{}
	return func(kind Kind) int {
		if left[kind] == 0 {
			member[kind] = (member[kind] + 1) % members
			left[kind] = 1 + sourceOf(Message{Kind: kind}).IntN(longest)
		}
		left[kind]--
		return member[kind]
	}
}

// sources returns a generator for the requests of each kind, and another for their answers.
func sources(seed uint64, name string) func(Message) *rand.Rand {
	all := map[Message]*rand.Rand{}
	return func(m Message) *rand.Rand {
		m.OK = false
		if all[m] == nil {
			all[m] = Source(seed, name, m)
		}
		return all[m]
	}
}

// Source returns a generator that depends only on the seed and the keys.
func Source(seed uint64, keys ...any) *rand.Rand {
	h := fnv.New64a()
	fmt.Fprint(h, keys...)
	return rand.New(rand.NewPCG(seed, h.Sum64()))
}
