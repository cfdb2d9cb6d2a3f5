package plan

import (
	"dlm/netsim"
	"dlm/sim/spec"
)

// stream implements Chooser with one of a seed's random streams.
type stream struct{ *netsim.RNG }

func (s stream) Times(least, most int, draw func(spec.Chooser)) {
	for n := least + s.IntN(most-least+1); n > 0; n-- {
		draw(s)
	}
}
