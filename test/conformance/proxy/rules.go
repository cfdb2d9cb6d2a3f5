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

// Drawn injects a fault into one message in every oneIn, with delays of up to longest. The fate of
// the nth request or answer of a kind depends only on the seed, the name and n. So a seed repeats
// its faults, however the messages of different kinds and clients interleave.
func Drawn(seed uint64, name string, oneIn int, longest time.Duration) Rule {
	sources := map[Message]*rand.Rand{}
	return func(m Message) Fate {
		if m.Kind == Other {
			return Fate{}
		}
		m.OK = false
		if sources[m] == nil {
			h := fnv.New64a()
			fmt.Fprint(h, name, m)
			sources[m] = rand.New(rand.NewPCG(seed, h.Sum64()))
		}
		source := sources[m]
		if source.IntN(oneIn) != 0 {
			return Fate{}
		}
		return Fate{Fault: Faults[source.IntN(len(Faults))], After: time.Duration(source.Int64N(int64(longest)))}
	}
}
