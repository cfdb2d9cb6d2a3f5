package engine

import (
	"time"

	dlmv1 "dlm/api/dlm/v1"
)

// congestion throttles requests while the server is overloaded.
//
// Another request would then only lengthen the server's queue, and its caller may be gone by the
// time it is served. So the requests in flight are limited, as by TCP's congestion window (Jacobson,
// Congestion Avoidance and Control, 1988). The signal is queueing delay, as in TCP Vegas (Brakmo and
// Peterson, 1995):
//
//  1. The limit falls when the server refuses a request as overloaded, or when the mean response
//     time of a round is too long.
//  2. It grows while answers are timely and requests are being throttled.
//  3. A slow disk or a long path also delays answers, and throttling does not help there. A few
//     requests in flight (see lightLoad) fit into one disk write on the server and cause no queue, so
//     their response time is the baseline. Only a refusal lowers the limit below that number.
//
// Keep-alives, renewals, releases and attaches are never throttled, and opens have a limit of their
// own (openLimit). All sessions of an engine share one limit, because they share the server's queues.
type congestion struct {
	limit   int
	initial int // Config.UnderWay
	// inFlight counts the launched requests that are neither answered nor queued for a lock.
	inFlight int
	// cutAt is when the limit last fell, or inFlight was last above it. Attempts from before then
	// say nothing about the current limit.
	cutAt   time.Duration
	round   round
	fastest time.Duration // the shortest response time on this connection
	base    time.Duration // the mean response time under a light load

	queue throttleQueue
}

// round is a period over which response times are averaged.
type round struct {
	began     time.Duration
	answers   int
	took      time.Duration // the sum of their response times
	peak      int           // the most requests in flight
	throttled bool          // requests were waiting for room
}

// queueDelayShare sets the acceptable queueing delay, as a fraction of Config.AttemptTimeout.
const queueDelayShare = 14

// lightLoad returns how many requests may be in flight however late the answers are.
func (c *congestion) lightLoad() int { return c.initial / 16 }

func (c *congestion) hasRoom() bool { return c.inFlight < c.limit }

// limited reports whether the limit applies to a request.
func (r *request) limited() bool {
	switch r.class {
	case classOrdinary, classLarge, classRead:
		return r.op.GetRenew() == nil
	}
	return false
}

// start launches a call's request, or throttles it.
func (e *Engine) start(r *request) {
	r.passWaiters() // first: requests that wait for the session's window count as in flight
	if !r.limited() || e.congestion.hasRoom() {
		e.launch(r)
		return
	}
	r.refusal = &Error{
		Reason: dlmv1.Reason_REASON_OVERLOADED,
		Detail: "not sent yet because the server is overloaded",
	}
	e.congestion.queue.add(r)
	if r.kind == kindAcquire {
		r.call.armWaitTimeout(e)
	}
}

// launch counts a request as in flight, and passes it to its session's window if it has one.
func (e *Engine) launch(r *request) {
	if r.limited() {
		r.inFlight = true
		e.congestion.inFlight++
	}
	if r.s != nil {
		r.s.submit(r)
	} else {
		e.makeReady(r)
	}
}

func (e *Engine) canLaunch() bool { return e.congestion.queue.len() > 0 && e.congestion.hasRoom() }

// launchThrottled launches the throttled requests for which there is room.
func (e *Engine) launchThrottled() {
	for e.canLaunch() {
		r := e.congestion.queue.next()
		if r.state == stateDone {
			continue
		}
		r.refusal = nil // "not sent yet" is no longer true
		if r.kind == kindAcquire {
			// The server takes over the rest of the wait timeout.
			e.timers.disarm(&r.call.waitTimeout)
			op := r.op.GetOp().(*dlmv1.Request_Acquire)
			op.Acquire = r.acquireToSend(e.now)
		}
		e.launch(r)
	}
}

// leaveFlight stops counting a request as in flight.
func (e *Engine) leaveFlight(r *request) {
	if !r.inFlight {
		return
	}
	r.inFlight = false
	e.congestion.inFlight--
	if e.congestion.inFlight < 0 {
		panic(broken("the number of requests in flight is negative"))
	}
}

// connected resets the measurements for a new connection. The limit stays, because the server may
// be the same.
func (c *congestion) connected(now time.Duration) {
	c.fastest, c.base = 0, 0
	c.round = round{began: now}
}

// onOverloaded handles the refusal of an attempt that was sent at the given time.
func (c *congestion) onOverloaded(now, sent time.Duration) {
	if sent >= c.cutAt {
		c.cut(now, 7, 8)
	}
}

// cut lowers the limit to a fraction of what was in flight, and begins a new round.
func (c *congestion) cut(now time.Duration, numerator, denominator int64) {
	used := min(c.limit, max(c.inFlight, c.round.peak))
	c.limit = max(1, c.initial/256, int(int64(used)*numerator/denominator))
	c.cutAt = now
	c.round = round{began: now}
}

// measureAnswer records the response time of an answer, or of the notice that an acquire is queued.
// It must be called before leaveFlight.
func (e *Engine) measureAnswer(now time.Duration, r *request) {
	c := &e.congestion
	if !r.sent {
		return
	}
	if r.kind != kindAcquire { // an acquire's time may include the wait for its lock
		e.router.Timed(now, r.firstSent)
	}
	took := now - r.lastSent
	if c.fastest == 0 || took < c.fastest {
		c.fastest = took
	}
	if c.inFlight > c.limit {
		c.cutAt = now
	}
	if r.inFlight && r.lastSent >= c.cutAt {
		c.round.answers++
		c.round.took += took
	}
	c.round.peak = max(c.round.peak, c.inFlight)
	if c.queue.len() > 0 {
		c.round.throttled = true
	}
}

// endRound adjusts the limit if the current round has lasted long enough.
func (e *Engine) endRound(now time.Duration) {
	c := &e.congestion
	queueDelay := e.cfg.AttemptTimeout / queueDelayShare
	if c.round.answers == 0 || now-c.round.began < queueDelay {
		return
	}
	mean := c.round.took / time.Duration(c.round.answers)
	if c.round.peak <= c.lightLoad() || mean < c.base/2 {
		c.base = mean
	}
	target := max(queueDelay+min(c.fastest, queueDelay), c.base*5/4)
	if mean > target {
		c.shrink(now, mean, target)
		return
	}
	c.grow(mean, target)
	c.round = round{began: now}
}

// shrink lowers the limit after a slow round. By Little's law, scaling it by target/mean would meet
// the target. One round is a noisy measurement, so the factor is kept between 1/2 and 7/8.
func (c *congestion) shrink(now, mean, target time.Duration) {
	floor := min(c.limit, c.lightLoad())
	goal := min(max(target, mean/2), mean*7/8)
	c.cut(now, int64(goal), int64(mean))
	c.limit = max(c.limit, floor)
}

// grow raises the limit after a timely round, quickly if the round showed no sign of a queue.
func (c *congestion) grow(mean, target time.Duration) {
	atBaseline := mean <= c.base && c.limit >= c.lightLoad()
	switch {
	case !c.round.throttled:
		c.limit = max(c.limit, c.initial)
	case mean < target/2, atBaseline:
		c.limit += 1 + c.limit/4
	default:
		c.limit += 1 + c.limit/16
	}
}

// HeldBack returns the number of calls that are throttled because the server is overloaded.
func (e *Engine) HeldBack() int { return len(e.congestion.queue.of(nil)) + len(e.opens.queue.of(nil)) }
