package engine

import "slices"

// throttleQueue holds requests that wait because the server is overloaded.
//
// Such a request has no sequence number, so abandoning it costs the server nothing. Among those with a
// deadline the newest is sent first. If the oldest went first, each would be answered just after its
// deadline. They alternate with the requests without a deadline, which are sent in order.
type throttleQueue struct {
	// Oldest first. Requests that have ended since are still listed.
	withoutDeadline []*request
	withDeadline    []*request
	deadlineTurn    bool // which of the two lists was preferred last
	compactAt       int  // the number of entries at which ended requests are removed
}

// len returns the number of entries, including requests that have ended while they waited.
func (q *throttleQueue) len() int { return len(q.withoutDeadline) + len(q.withDeadline) }

func (q *throttleQueue) add(r *request) {
	if q.len() >= q.compactAt {
		ended := func(o *request) bool { return o.state == stateDone }
		q.withoutDeadline = slices.DeleteFunc(q.withoutDeadline, ended)
		q.withDeadline = slices.DeleteFunc(q.withDeadline, ended)
		q.compactAt = max(64, 2*q.len())
	}
	if r.call.deadline.armed() {
		q.withDeadline = append(q.withDeadline, r)
	} else {
		q.withoutDeadline = append(q.withoutDeadline, r)
	}
}

// next removes and returns the request to send next. It may have ended.
func (q *throttleQueue) next() *request {
	q.deadlineTurn = !q.deadlineTurn
	if len(q.withDeadline) > 0 && (q.deadlineTurn || len(q.withoutDeadline) == 0) {
		last := len(q.withDeadline) - 1
		newest := q.withDeadline[last]
		q.withDeadline[last] = nil
		q.withDeadline = q.withDeadline[:last]
		return newest
	}
	oldest := q.withoutDeadline[0]
	q.withoutDeadline[0] = nil
	q.withoutDeadline = q.withoutDeadline[1:]
	return oldest
}

// of returns the waiting requests of a session, or of all sessions if s is nil.
func (q *throttleQueue) of(s *session) (out []*request) {
	for _, list := range [][]*request{q.withoutDeadline, q.withDeadline} {
		for _, r := range list {
			if (s == nil || r.s == s) && r.state != stateDone {
				out = append(out, r)
			}
		}
	}
	return out
}
