package failure

import "time"

// A pause of this process counts as one tick, and the messages that it reads afterwards may be as old
// as the pause. A member that has failed meanwhile therefore looks healthy for another timeout.

// longPause is the shortest pause that outdates what the detector knows.
const longPause = time.Second

// TickDelayed records how late the next tick is. The farthest voter or learner determines the wait.
func (d *Detector) TickDelayed(by time.Duration, learners []uint64) {
	if by < longPause || d.Outdated() {
		return // if every pause began the wait again, a starved process would never end it
	}
	const margin = 3 // this tick, one to read the old messages, and one to exceed the limit
	limit := d.silenceLimit(d.farthest(0))
	for _, id := range learners {
		limit = max(limit, d.silenceLimit(d.RoundTrip(id)))
	}
	d.outdatedUntil = d.ticks + uint64(limit/d.tick) + margin
}

// Outdated reports whether Healthy may still rest on messages from before the end of a long pause.
func (d *Detector) Outdated() bool { return d.ticks < d.outdatedUntil }
