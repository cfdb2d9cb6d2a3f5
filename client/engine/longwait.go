package engine

import (
	"slices"
	"time"
)

// A keep-alive gets more than the usual timeout if the leader may be slow, and the first one on a link
// gets half of the remaining lease (see attemptTimeout). That may outlast the router's wait for a
// renewal. If the keep-alive or its answer was lost, the router would then replace a link that works, at
// the last moment before the work under a lock has to stop.
//
// So each frame from the link may end such a long wait early:
//
//  1. At once, if a much later request of any session was logged and answered. The leader is not slow.
//  2. Otherwise just in time for a new keep-alive to be answered before the router gives up the link.
//
// Either way the keep-alive has had the usual timeout, and its answer still counts if it comes.

// longWaits has the keep-alives whose attempts got more than the usual timeout.
type longWaits struct {
	keepAlives []*request    // some have ended
	answered   time.Duration // the latest firstSent of a request that was logged and answered
}

// noteTimeout is called when an attempt of a request begins.
func (w *longWaits) noteTimeout(r *request, timeout time.Duration) {
	if r.kind == kindKeepAlive && timeout > r.s.keepAliveTimeout() {
		w.keepAlives = append(w.keepAlives, r)
	}
}

func (w *longWaits) noteLogged(r *request) { w.answered = max(w.answered, r.firstSent) }

// shortenLongWaits is called after each frame from the link, and when a Guard has moved a workEnd.
func (e *Engine) shortenLongWaits(now time.Duration) {
	w := &e.longWaits
	w.keepAlives = slices.DeleteFunc(w.keepAlives, func(k *request) bool { return k.state != stateSent })
	for _, k := range w.keepAlives {
		if at, ok := e.earlyRepeat(now, k); ok {
			e.timers.hasten(&k.timer, at)
		}
	}
}

// earlyRepeat returns when to supersede a keep-alive, or false if there is no reason to hurry.
func (e *Engine) earlyRepeat(now time.Duration, k *request) (at time.Duration, ok bool) {
	timeout := k.s.keepAliveTimeout()
	if e.longWaits.answered > k.lastSent+timeout {
		return now, true
	}
	at, ok = e.router.LastRepeat(now, k.lastSent, k.s.workEnd())
	return at, ok && at >= k.lastSent+timeout
}
