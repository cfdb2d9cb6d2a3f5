// Package seeded gives rapid a fixed seed, so that a property test that fails speaks of the change at hand and fails again on every
// machine. Test files that use rapid import it, if only for that effect. -rapid.seed=0 draws other cases, -rapid.seed=N those of N.
// With Unshrunk in its environment, a test that fails says so at once, and does not look for a smaller case first.
package seeded

import (
	"flag"
	"os"
	"strconv"
	"testing"

	_ "pgregory.net/rapid" // registers the flag

	_ "dlm/test/kit/testsize" // rapid has a short form
)

const name = "rapid.seed"

// Unshrunk is for who only wants to know whether a test fails: rapid looks for a smaller case for half a minute of the clock.
const Unshrunk = "DLM_TEST_UNSHRUNK"

func init() {
	set(1)
	if os.Getenv(Unshrunk) != "" {
		give("rapid.shrinktime", "0s")
	}
}

func set(seed int) { give(name, strconv.Itoa(seed)) }

// give is not flag.Set, which would make it look as if somebody had asked for it.
func give(name, value string) {
	if err := flag.Lookup(name).Value.Set(value); err != nil {
		panic(err)
	}
}

// Each runs a property several times, with other cases each time unless somebody has asked for a seed.
func Each(t *testing.T, times int, check func(t *testing.T)) {
	asked := false
	flag.Visit(func(f *flag.Flag) { asked = asked || f.Name == name })
	if !asked {
		defer set(1)
	}
	for i := range times {
		if !asked {
			set(1 + 1000*i) // rapid counts on from a seed
		}
		check(t)
	}
}
