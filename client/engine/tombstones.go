package engine

import "slices"

// tombstones records why the most recent sessions ended, so that later calls get the right error.
type tombstones struct {
	reasons map[uint64]error
	order   []uint64 // oldest first
}

const maxTombstones = 1024

// add records a session. It returns the session that it evicts to make room, or 0.
func (t *tombstones) add(session uint64, why error) (evicted uint64) {
	if t.reasons == nil {
		t.reasons = map[uint64]error{}
	}
	if !t.has(session) {
		t.order = append(t.order, session)
	}
	t.reasons[session] = why
	if len(t.order) > maxTombstones {
		evicted = t.order[0]
		delete(t.reasons, evicted)
		t.order = t.order[1:]
	}
	return evicted
}

func (t *tombstones) has(session uint64) bool { return t.reasons[session] != nil }

func (t *tombstones) remove(session uint64) {
	if t.has(session) {
		delete(t.reasons, session)
		t.order = slices.DeleteFunc(t.order, func(id uint64) bool { return id == session })
	}
}
