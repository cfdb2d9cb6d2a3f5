package engine

import dlmv1 "dlm/api/dlm/v1"

// openLimit keeps refused opens from overloading the server further.
//
// A server that is short of CPU time refuses new sessions, but a refusal costs it about as much as a
// renewal. So after a refusal only one open keeps trying, and the others wait in the engine. Each
// success then allows one more at a time, and the limit ends when none is left waiting.
type openLimit struct {
	limit   int    // 0 = none
	active  int    // opens that are in flight or back off
	refusal *Error // the latest one, which a waiting open reports if its call ends
	queue   throttleQueue
}

func (l *openLimit) hasRoom() bool { return l.limit == 0 || l.active < l.limit }

func (l *openLimit) canLaunch() bool { return l.queue.len() > 0 && l.hasRoom() }

// startOpen sends an open, or lets it wait. An operator's open is not refused for lack of CPU time,
// and may be needed to relieve the server.
func (e *Engine) startOpen(r *request) {
	switch {
	case r.call.options.Operator:
		e.makeReady(r)
	case e.opens.hasRoom():
		e.launchOpen(r)
	default:
		e.throttleOpen(r)
	}
}

func (e *Engine) launchOpen(r *request) {
	r.countedOpen = true
	e.opens.active++
	e.makeReady(r)
}

func (e *Engine) throttleOpen(r *request) {
	e.uncountOpen(r)
	e.timers.disarm(&r.timer)
	r.state, r.refusal = stateWaiting, e.opens.refusal
	e.opens.queue.add(r)
}

// launchOpens sends the waiting opens for which there is room.
func (e *Engine) launchOpens() {
	for e.opens.canLaunch() {
		r := e.opens.queue.next()
		if r.state == stateWaiting { // its call may have ended since
			e.launchOpen(r)
		}
	}
}

// limitOpens is called when the server has refused an open or an attach. If an open was refused for
// overload, only one open may keep trying.
func (e *Engine) limitOpens(r *request) {
	overloaded := r.refusal.Reason == dlmv1.Reason_REASON_OVERLOADED
	if !overloaded || !r.countedOpen || r.state != stateBackoff {
		return
	}
	e.opens.limit, e.opens.refusal = 1, r.refusal
	if e.opens.active > 1 {
		e.throttleOpen(r)
	}
}

// OpenRefusal returns why the server refuses new sessions, or nil if it has not done so lately.
func (e *Engine) OpenRefusal() error {
	if e.opens.limit == 0 {
		return nil
	}
	return e.opens.refusal
}

// onOpened raises the limit after a success.
func (l *openLimit) onOpened() {
	if l.limit > 0 && l.queue.len() > 0 {
		l.limit++
	} else {
		l.limit = 0
	}
}

func (e *Engine) uncountOpen(r *request) {
	if r.countedOpen {
		r.countedOpen = false
		e.opens.active--
	}
}
