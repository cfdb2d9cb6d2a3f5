package engine

import (
	"time"

	dlmv1 "dlm/api/dlm/v1"
)

// When a hypervisor pauses a virtual machine, to migrate it or to copy its memory, the machine's clocks
// often miss that time. Leases then seem to last longer than they do, and nothing on the machine can
// detect it. Cluster time can reveal it:
//
//  1. The clock sample (lease.go) gives the earliest local time at which cluster time can reach a stamp.
//  2. If an answer with that stamp arrives earlier, the local clock has missed the difference.
//  3. All leases are computed from the sample, so moving the sample back corrects them all.
//
// The leases may still be too long by the time that the answer spent in transit. A clock within the
// drift bound never triggers this rule, and a slower clock is corrected by it again and again.

// rearmThreshold is the least missed time for which all timers are reset, unless one is nearly due.
const rearmThreshold = 10 * time.Millisecond

// checkClock corrects the clock sample if an answer's stamp is later than the sample allows at this
// time.
func (e *Engine) checkClock(now time.Duration, stamp uint64) {
	e.latestStamp = max(e.latestStamp, stamp)
	if e.sample.stamp == 0 {
		return
	}
	missed := e.sample.localTime(stamp, e.driftPPM) - now
	if missed <= 0 {
		return
	}
	e.sample.sent -= missed
	e.lastSample.sent -= missed
	e.missed += missed
	e.missedStamp, e.missedFoundAt = stamp, now
	for i := range e.done { // their lease ends were computed from the uncorrected sample
		if d := &e.done[i]; d.LeaseEnd != 0 {
			d.LeaseEnd -= missed
		}
	}
	if e.timerLag() >= rearmThreshold {
		e.rearmAll()
	}
}

// predatesMissedTime reports whether a sample may be from before the latest correction, which it
// would undo. The stamp alone cannot tell: a new leader resumes from the log's last stamp, which may
// be behind the stamps that the previous leader gave to reads.
func (e *Engine) predatesMissedTime(c clockSample) bool {
	return c.stamp < e.missedStamp && c.sent <= e.missedFoundAt
}

// timerLag returns the missed time that the timers do not account for yet.
func (e *Engine) timerLag() time.Duration { return e.missed - e.missedInTimers }

// rearmIfOverdue resets the timers if the lag may hide that one is due. An expired lease must end
// before an answer can renew it, or Held would return true again after it had returned false.
func (e *Engine) rearmIfOverdue() {
	lag := e.timerLag()
	if lag <= 0 {
		return
	}
	if at, armed := e.timers.next(); armed && at <= e.now+lag {
		e.rearmAll()
	}
}

// rearmAll resets the timers of all leases, which makes them fire earlier by the lag.
func (e *Engine) rearmAll() {
	lag := e.timerLag()
	e.missedInTimers = e.missed
	for _, id := range sortedKeys(e.sessions) {
		if s := e.sessions[id]; s.err == nil {
			s.rearmAfterLag(lag)
		}
	}
}

func (s *session) rearmAfterLag(lag time.Duration) {
	s.renewedAt -= lag
	s.rearmLease()
	for _, token := range sortedKeys(s.holds) {
		h := s.holds[token]
		for i := range h.pendingLimits {
			h.pendingLimits[i].sent -= lag
			h.pendingLimits[i].end -= lag
		}
		h.armLimit(s.e)
	}
}

// Missed returns the total time that the local clock is known to have missed. When it grows, every
// LeaseEnd that was reported earlier moves closer by the same amount.
func (e *Engine) Missed() time.Duration { return e.missed }

// Seen returns the latest cluster time that any answer has shown, or 0 if none has.
func (e *Engine) Seen() uint64 { return e.latestStamp }

// latestStampIn returns the latest stamp in a frame, and updates latestIndex and loggedStamp. A read
// is stamped with its leader's clock, which may be ahead of where the next leader resumes. So the
// stamp of a read is ignored once a later log index has been seen.
func (e *Engine) latestStampIn(f *dlmv1.ServerFrame) uint64 {
	var stamp uint64
	for _, a := range f.GetAnswers() {
		if isLogged(a) {
			stamp = max(stamp, a.GetStamp())
			e.latestIndex = max(e.latestIndex, a.GetIndex())
		}
	}
	e.loggedStamp = max(e.loggedStamp, stamp)
	for _, a := range f.GetReads() {
		if a.GetIndex() >= e.latestIndex {
			stamp = max(stamp, a.GetStamp())
			e.latestIndex = a.GetIndex()
		}
	}
	return stamp
}
