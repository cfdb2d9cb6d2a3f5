package engine

import (
	"slices"
	"time"

	dlmv1 "dlm/api/dlm/v1"
)

// frames collects the requests of one Flush into frames of about Config.FrameBytes.
type frames struct {
	conn   uint64
	limit  int
	size   int // of the last frame
	expect int // an estimate of the requests still to come, for preallocation
	out    []Outgoing
}

// frameFor returns the frame for the next request, and counts the request's size.
func (f *frames) frameFor(size int) *dlmv1.ClientFrame {
	if len(f.out) == 0 || f.size+size > f.limit {
		frame := dlmv1.NewClientFrame()
		frame.Requests = slices.Grow(frame.Requests, max(0, min(f.expect, f.limit/size+1)))
		f.out = append(f.out, Outgoing{Conn: f.conn, Frame: frame})
		f.size = 0
	}
	f.size += size
	f.expect--
	return f.out[len(f.out)-1].Frame
}

// canSend reports whether send would return a frame or has a keep-alive to create.
func (e *Engine) canSend() bool {
	if e.router.Link() == 0 {
		return false
	}
	for _, s := range e.keepAlivesDue {
		if s.needsKeepAlive() {
			return true
		}
	}
	for c := range e.ready {
		for _, r := range e.ready[c] {
			if r.state != stateReady || e.holdsBack(r) {
				continue
			}
			if class(c) != classLarge || e.largeFits(r) {
				return true
			}
			break // as in send, the requests behind it wait too, even if they would fit
		}
	}
	return false
}

func (e *Engine) largeFits(r *request) bool {
	return e.largeInFlight == 0 || e.largeInFlight+r.size <= e.cfg.LargeOutBytes
}

// send returns the ready requests as frames, in the order of their classes.
func (e *Engine) send(now time.Duration) []Outgoing {
	if e.router.Link() == 0 {
		return nil
	}
	if e.releaseDelay.timer.armed() && !e.canSend() {
		return nil
	}
	e.resetReleaseDelay()
	due := e.keepAlivesDue
	e.keepAlivesDue = nil
	for _, s := range due {
		if s.needsKeepAlive() {
			s.sendKeepAlive(now)
		}
	}
	f := &frames{conn: e.router.Link(), limit: e.cfg.FrameBytes}
	for c := range e.ready {
		if class(c) != classRead {
			f.expect += len(e.ready[c])
		}
	}
	for c := range e.ready {
		e.sendClass(now, f, class(c))
	}
	if len(f.out) > 0 {
		e.router.Sent(now)
	}
	return f.out
}

// sendClass sends the ready requests of a class in order. It stops at a large one that must wait.
func (e *Engine) sendClass(now time.Duration, f *frames, c class) {
	list := e.ready[c]
	for i, r := range list {
		if r.state != stateReady {
			continue
		}
		if c == classLarge && !e.largeFits(r) {
			e.ready[c] = list[i:]
			return
		}
		e.sendOne(now, f, r)
	}
	clear(list)
	e.ready[c] = list[:0]
}

// maxAttemptTimeouts bounds the wait for an answer on a silent link, in multiples of
// Config.AttemptTimeout.
const maxAttemptTimeouts = 4

// attemptTimeout returns how long to wait for an answer before a request is sent again. Resending helps
// if messages are lost, but if the leader is only slow, the copies can keep it overloaded.
func (e *Engine) attemptTimeout(now time.Duration, r *request) time.Duration {
	usual := e.cfg.AttemptTimeout
	switch {
	case r.kind == kindKeepAlive:
		usual = r.s.keepAliveTimeout()
	case r.isReattach():
	default:
		return min(max(usual, e.router.Silence(now)), maxAttemptTimeouts*usual)
	}
	// Every client sends keep-alives, so a slow leader gets up to half of the remaining lease to answer
	// even the first attempt. A leader with many clients gets more, because a copy from each of them
	// would double its work.
	left := r.s.leaseEnd() - now
	patience := left / 2
	if e.router.Crowded() {
		patience = left / 4 * 3
	}
	return max(usual, min(e.router.SlowAnswer(), patience))
}

// sendOne starts an attempt of a request, and adds its message to the frames.
func (e *Engine) sendOne(now time.Duration, f *frames, r *request) {
	r.state, r.lastSent = stateSent, now
	r.delayed = false
	first := !r.sent
	if first {
		r.sent, r.firstSent, r.notBefore = true, now, e.loggedStamp
	}
	if r.class == classLarge {
		r.countedLarge = true
		e.largeInFlight += r.size
	}
	timeout := e.attemptTimeout(now, r)
	e.timers.arm(&r.timer, r, now+timeout)
	e.longWaits.noteTimeout(r, timeout)
	frame := f.frameFor(r.size)
	if r.kind == kindRead {
		frame.Reads = append(frame.Reads, r.read)
		return
	}
	m := r.op
	if !first || !r.ownsOp {
		// r.op is the caller's, or is an earlier message that may still be in a send queue.
		m = &dlmv1.Request{Op: r.op.GetOp()}
	}
	if r.key != nil {
		m.Session = r.session
	} else {
		s := r.s
		m.Session, m.Instance, m.Sequence = s.id, s.instance, r.sequence
		m.Watermark, m.Awaited = s.watermark(r)
		f.size += 5 * len(m.Awaited) // the approximate bytes of each number
		if first {
			s.addPendingLimit(now, r)
		}
	}
	frame.Requests = append(frame.Requests, m)
}
