package failure

import "time"

// A pause of this process counts as one tick, and the messages that it reads afterwards may be as old
// as the pause. A member that has failed meanwhile therefore looks healthy for another timeout.

const (
	// longPause is the shortest pause after which the detector's knowledge counts as outdated.
	longPause = time.Second
	// maxOutdated limits how long it counts as outdated, because the pauses never end in a process that
	// is starved of CPU time.
	maxOutdated = 5 * time.Second
)

// pauses is a series of long pauses. It ends when the process has run for a timeout without one.
type pauses struct {
	ongoing   bool
	firstOver time.Duration // when the first pause ended
	lastTick  uint64        // the value of ticks when the last one ended
}

// TickDelayed records how late the next tick is. A series of pauses ends after one election timeout
// without a pause, where the timeout is that of the most distant voter or learner.
func (d *Detector) TickDelayed(now, by time.Duration, learners []uint64) {
	p := &d.pauses
	switch {
	case by >= longPause && p.ongoing:
		p.lastTick = d.ticks
	case by >= longPause:
		*p = pauses{ongoing: true, firstOver: now, lastTick: d.ticks}
	case p.ongoing:
		const margin = 2 // one tick to read the old messages, and one to exceed the limit
		limit := d.silenceLimit(d.farthest(0))
		for _, id := range learners {
			limit = max(limit, d.silenceLimit(d.RoundTrip(id)))
		}
		p.ongoing = d.ticks < p.lastTick+uint64(limit/d.tick)+margin
	}
}

// Outdated reports whether Healthy may still rest on messages from before the end of a long pause.
func (d *Detector) Outdated(now time.Duration) bool {
	return d.pauses.ongoing && now < d.pauses.firstOver+maxOutdated
}
