package trace

import (
	"slices"
	"time"

	"dlm/sim/internal/observe"
)

// maxEvents limits the size of a Recorder. A full recorder drops its oldest quarter.
const maxEvents = 400_000

// Recorder stores the events of one run.
type Recorder struct {
	events   []Event // consecutive IDs
	last     uint64  // ID
	capacity int
}

// NewRecorder returns an empty recorder.
func NewRecorder() *Recorder { return &Recorder{capacity: maxEvents} }

// Events returns the stored events, oldest first. The caller must not modify them.
func (r *Recorder) Events() []Event { return r.events }

// Last returns the time of the newest event.
func (r *Recorder) Last() time.Duration {
	if len(r.events) == 0 {
		return 0
	}
	return r.events[len(r.events)-1].At
}

// Event returns the event with an ID, or nil if it is not stored.
func (r *Recorder) Event(id uint64) *Event {
	if first := r.last - uint64(len(r.events)); id > first && id <= r.last {
		return &r.events[id-first-1]
	}
	return nil
}

// Add records one more event and returns its ID.
func (r *Recorder) Add(e Event) uint64 {
	if len(r.events) >= r.capacity {
		r.events = slices.Clone(r.events[r.capacity/4:])
	}
	r.last++
	e.ID = r.last
	e.Causes = r.causes(e.Causes)
	r.events = append(r.events, e)
	return e.ID
}

// causes removes zeros and duplicates from a list of IDs.
func (r *Recorder) causes(ids []uint64) []uint64 {
	var known []uint64
	for _, id := range ids {
		if id != 0 && !slices.Contains(known, id) {
			known = append(known, id)
		}
	}
	return known
}

// Fail records a failure that the world itself could not record, such as a panic.
func (r *Recorder) Fail(f *observe.Failure) {
	if r.Violation() == nil {
		r.Add(Event{
			At: f.At, Kind: KindViolation, What: f.Number, Client: -1, Text: f.Number + " broken: " + f.Text,
			Causes: []uint64{r.last},
		})
	}
}

// Violation returns the first violation, or nil.
func (r *Recorder) Violation() *Event {
	for i := range r.events {
		if r.events[i].Kind == KindViolation {
			return &r.events[i]
		}
	}
	return nil
}

// Ancestors returns the ID of an event and those of its transitive causes, nearest first. The search
// stops once it has found at least limit.
func (r *Recorder) Ancestors(id uint64, limit int) []uint64 {
	seen := map[uint64]bool{id: true}
	found := []uint64{id}
	for i := 0; i < len(found) && len(found) < limit; i++ {
		e := r.Event(found[i])
		if e == nil {
			continue
		}
		for _, c := range e.Causes {
			if !seen[c] {
				seen[c] = true
				found = append(found, c)
			}
		}
	}
	return found
}

// LastThatMatter returns the last n events that are relevant to the violation: its causes, the events
// of its locks and sessions, and the faults and restarts of machines. If there is no violation, it
// returns the last n events.
func (r *Recorder) LastThatMatter(n int) []Event {
	v := r.Violation()
	if v == nil {
		return r.events[max(0, len(r.events)-n):]
	}
	led := map[uint64]bool{}
	for _, id := range r.Ancestors(v.ID, 4*n) {
		led[id] = true
	}
	if v.What == "G5" {
		r.markBeforeCrashes(v.ID, led)
	}
	var all []Event
	for i := len(r.events) - 1; i >= 0 && len(all) < n; i-- {
		if e := &r.events[i]; e.ID <= v.ID && (led[e.ID] || e.concerns(v)) {
			all = append(all, *e)
		}
	}
	slices.Reverse(all)
	return all
}

// markBeforeCrashes marks the operations on data files just before the last crashes of servers, because a
// crash may have left them incomplete.
func (r *Recorder) markBeforeCrashes(end uint64, marked map[uint64]bool) {
	const crashes, events = 3, 6
	for i, down, left := len(r.events)-1, 0, 0; i >= 0 && down <= crashes; i-- {
		switch e := &r.events[i]; {
		case e.ID > end:
		case e.Kind == KindDown && e.Lane.Machine == Server:
			down, left = down+1, events
		case left > 0 && e.concernsFiles():
			marked[e.ID] = true
			left--
		}
	}
}

// concernsFiles reports whether an event concerns data files.
func (e *Event) concernsFiles() bool {
	switch e.Kind {
	case KindFile, KindSyncDir, KindSnapshot:
		return true
	case KindDisk, KindDiskDone:
		return e.What == string(TaskFiles)
	}
	return false
}

// concerns reports whether an event is relevant to the violation v.
func (e *Event) concerns(v *Event) bool {
	switch e.Kind {
	case KindFault, KindUp, KindDown, KindHeal, KindLead:
		return true
	case KindCut, KindMend:
		return v.Client < 0 || v.Client == e.Client
	case KindDisk, KindDiskDone, KindConnect, KindSegment, KindSnapshot, KindFile, KindSyncDir:
		return false
	}
	if len(v.Locks) > 0 && len(e.Locks) > 0 {
		return overlap(e.Locks, v.Locks)
	}
	return overlap(e.Tokens, v.Tokens) || overlap(e.Sessions, v.Sessions) && e.What != opKeepAlive
}

func overlap[T comparable](a, b []T) bool {
	return slices.ContainsFunc(a, func(x T) bool { return slices.Contains(b, x) })
}
