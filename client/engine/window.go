package engine

import (
	"slices"

	dlmv1 "dlm/api/dlm/v1"
)

// The server keeps a bounded number of results for each session, to answer retries. That is the
// window. A request gets its sequence number when the window has room for it, and waits until then.

// setWindow takes the window from the answer to an open or an attach. If the answer has none, the
// window of the server's hello applies.
func (s *session) setWindow(a *dlmv1.Answer) {
	s.window = s.e.window
	if a.GetLimit() > 0 {
		s.window = int(min(a.GetLimit(), maxWindow))
	}
}

// windowLimit returns how much of the window a class of requests may fill. The rest is reserved, so that
// releases never wait for acquires, and keep-alives wait for neither. Nor do tries wait for other
// acquires, which may stay queued for days.
func (s *session) windowLimit(c class) int {
	// The last place is kept for the Close, since keep-alives that a full disk refuses may take all
	// others.
	usable := max(1, s.window-1)
	reserve := max(1, min(16, s.window/8))
	switch c {
	case classKeepAlive:
		return usable
	case classRelease:
		return max(1, usable-reserve)
	case classTry:
		return max(1, usable-2*reserve+reserve/2)
	}
	return max(1, usable-2*reserve)
}

// hasRoom reports whether another request of a class fits into the window.
func (s *session) hasRoom(c class) bool {
	limit := s.windowLimit(c)
	return s.awaited.count < limit && s.sequenceFits(limit)
}

// sequenceFits reports whether the next sequence number is at most limit above the highest one that the
// server is known to have logged.
func (s *session) sequenceFits(limit int) bool { return s.next <= s.acked+uint64(limit) }

// submit sends a request as soon as the window has room for it, in order within its class.
func (s *session) submit(r *request) {
	r.s = s
	r.size = opSize(r.op)
	if r.class == classOrdinary && r.size >= s.e.cfg.LargeBytes {
		r.class = classLarge
	}
	r.passWaiters()
	if len(s.waiting[r.class]) == 0 && s.hasRoom(r.class) {
		s.admit(r)
		return
	}
	s.waiting[r.class] = append(s.waiting[r.class], r)
	s.probeWindow()
}

// passWaiters moves a try to classTry, which has a reserve, if the window has no room for ordinary
// requests.
func (r *request) passWaiters() {
	if r.class == classOrdinary && r.kind == kindAcquire && isTry(r.op.GetAcquire()) && !r.s.hasRoom(r.class) {
		r.class = classTry
	}
}

// admit gives a request its sequence number, and queues it for sending.
func (s *session) admit(r *request) {
	r.sequence = s.next
	r.floor = s.abandoned
	s.next++
	s.awaited.add(r)
	s.e.makeReady(r)
}

// admitWaiting admits the waiting requests for which there is room.
func (s *session) admitWaiting() {
	for c := range s.waiting {
		for len(s.waiting[c]) > 0 && s.hasRoom(class(c)) {
			r := s.waiting[c][0]
			s.waiting[c][0] = nil
			s.waiting[c] = s.waiting[c][1:]
			s.admit(r)
		}
		if len(s.waiting[c]) > 0 {
			s.probeWindow()
		}
	}
}

// probeWindow sends a keep-alive if the sequence numbers have run too far ahead of the server. They may
// all belong to abandoned requests, and then no other answer would ever advance s.acked. A keep-alive
// that is already in flight then gets only the usual timeout, even if the leader may be slow.
func (s *session) probeWindow() {
	switch r := s.keepAlive; {
	case s.sequenceFits(s.windowLimit(classOrdinary)):
	case r == nil:
		s.wantKeepAlive()
	case r.state == stateSent && r.timer.armed():
		s.e.timers.arm(&r.timer, r, r.lastSent+s.keepAliveTimeout())
	}
}

// remove ends a request, and frees its place in the window.
func (s *session) remove(r *request) {
	if r.state == stateDone {
		return
	}
	admitted := r.state != stateWaiting
	s.e.retire(r)
	if r.behindOwn {
		s.behindOwn--
	}
	if r.besideOwn {
		s.besideOwn--
	}
	if !admitted {
		s.waiting[r.class] = slices.DeleteFunc(s.waiting[r.class], func(o *request) bool { return o == r })
		return
	}
	s.awaited.remove(r.sequence)
	if s.keepAlive == r {
		s.keepAlive = nil
	}
	s.admitWaiting()
}

// watermark tells the server which results to keep: those from the watermark on, and the listed
// ones below it. Results that are no longer awaited may fill up to half of the free window.
//
// The watermark is always above a request that was abandoned before r got its number. So once r is
// logged, the server refuses a late copy of the abandoned request.
func (s *session) watermark(r *request) (watermark uint64, listed []uint64) {
	free := max(0, s.window-s.awaited.count)
	return s.awaited.watermark(r.floor, r.sequence, uint64(free/2))
}
