package fleet

import (
	"container/list"
	"iter"
	"time"

	"dlm/internal/fleetvalue"
)

// unwellTTLs is for how many TTLs a worker whose work has kept failing leaves its share to the others.
// Only a new share can show that it has recovered.
const unwellTTLs = 4

// Work has the runs of a worker, each with the caller's hold H, and judges the worker's health by them.
// It outlasts the worker's memberships. The zero value is healthy.
type Work[H any] struct {
	entries list.List // of *Entry[H]

	witness uint64
	// alone is true while all work fails, and the witness's does not. That began at aloneSince.
	alone       bool
	aloneSince  time.Duration
	unwellUntil time.Duration
}

// An Entry is a run with its hold.
type Entry[H any] struct {
	Run
	Hold  H
	place *list.Element
}

// Add records a grant.
func (w *Work[H]) Add(hold H, ttl, grace time.Duration) *Entry[H] {
	e := &Entry[H]{Run: Run{TTL: ttl, Grace: grace}, Hold: hold}
	e.place = w.entries.PushBack(e)
	return e
}

// Remove records that the work will not be called again.
func (w *Work[H]) Remove(e *Entry[H]) { w.entries.Remove(e.place) }

// All yields the entries, oldest first.
func (w *Work[H]) All() iter.Seq[*Entry[H]] {
	return func(yield func(*Entry[H]) bool) {
		for place := w.entries.Front(); place != nil; place = place.Next() {
			if !yield(place.Value.(*Entry[H])) {
				return
			}
		}
	}
}

// SetWitness records [Result.Witness]. Another witness starts a new period, because each copy in a crash
// loop looks healthy for a while.
func (w *Work[H]) SetWitness(token uint64) {
	w.alone = w.alone && token == w.witness
	w.witness = token
}

// Judge returns the worker's health. Call it once a second.
func (w *Work[H]) Judge(now time.Duration) fleetvalue.Health {
	s := w.summarize(now)
	allFail := s.active > 0 && s.failing == s.active
	wasAlone := w.alone
	w.alone = allFail && w.witness != 0
	if !wasAlone {
		w.aloneSince = now
	}
	// One partition proves nothing: the cause may be in its data.
	if w.alone && s.active > 1 && s.allFailedSince >= w.aloneSince+s.ttl {
		w.unwellUntil = now + unwellTTLs*s.ttl
	}
	switch {
	case s.hung:
		return fleetvalue.UnwellHung
	case now < w.unwellUntil:
		return fleetvalue.UnwellFailing
	case allFail:
		return fleetvalue.WorkFailing
	}
	return fleetvalue.Healthy
}

// KeepsFailing reports whether all work, on at least two partitions, has failed for a TTL. It does not say
// whether the cause is in this worker.
func (w *Work[H]) KeepsFailing(now time.Duration) bool {
	s := w.summarize(now)
	return s.active > 1 && s.keepFailing == s.active
}

type summary struct {
	active         int // runs that have not been told to stop
	failing        int // those with at least two failures in a series
	keepFailing    int
	allFailedSince time.Duration // the earliest of their latest failures
	ttl            time.Duration
	hung           bool // lost work is overdue
}

func (w *Work[H]) summarize(now time.Duration) summary {
	s := summary{allFailedSince: now}
	for e := range w.All() {
		s.hung = s.hung || e.lost && e.isOverdue(now)
		if e.stopped {
			continue
		}
		s.active++
		s.ttl, s.allFailedSince = e.TTL, min(s.allFailedSince, e.last)
		if e.series(now) > 1 {
			s.failing++
		}
		if e.keepsFailing(now) {
			s.keepFailing++
		}
	}
	return s
}

// A Change is a value to set on a partition's hold.
type Change[H any] struct {
	Entry *Entry[H]
	Value string
}

// Changes returns the next values to set. The caller must have ended all earlier changes, and calls
// [Change.Done] for each that succeeds.
func (w *Work[H]) Changes(now time.Duration) (changes []Change[H]) {
	for e := range w.All() {
		if len(changes) == MaxWaiting {
			break
		}
		if value := e.value(now); value != e.published && !e.lost {
			changes = append(changes, Change[H]{e, value})
		}
	}
	return changes
}

// Done records that the hold has the value.
func (c Change[H]) Done() { c.Entry.published = c.Value }
