package conformance

// The scenarios of this file let appends, deletes and extensions time out, and arrive later (R6, R11).

import (
	"errors"
	"fmt"
	"io"
	"time"

	dlmv1 "dlm/api/dlm/v1"
	"dlm/client"
	"dlm/test/conformance/protocol"
	"dlm/test/conformance/proxy"
)

// impatientHolder has a hold whose calls time out. An older acquire of its session still waits, and so
// keeps the watermark low.
type impatientHolder struct {
	*hold
	blocker *hold
	waiter  *attempt
	late    chan struct{} // closed to deliver the abandoned requests
}

func (p *process) impatientHolder(lock string) *impatientHolder {
	r := p.run
	impatient := &process{driver: p.driver, run: r, retryFor: r.lease(2 * time.Second)}
	a := impatient.actor(lock, forever)
	h := &impatientHolder{late: make(chan struct{})}
	r.until(progress, func() string {
		asked := p.library.orPlain(request{Lock: lock, HoldLimit: forever.Seconds()})
		h.hold = a.ask(asked).outcome("", protocol.Unavailable)
		return unless(h.hold != nil, "%s gets no answer in time", a.name)
	})
	h.blocker = r.rival().acquire(request{Lock: lock + "/busy"})
	h.waiter = a.ask(request{Lock: h.blocker.lock})
	r.until(progress, func() string {
		_, waiters := r.labels(h.blocker.lock)
		return unless(len(waiters)+len(h.waiter.replies) > 0, "%s is not in the queue", a.name)
	})
	return h
}

func (h *impatientHolder) appendText() *call { return h.onFile("append", h.lock, "text") }
func (h *impatientHolder) deleteFile() *call { return h.onFile("delete", h.lock, "") }
func (h *impatientHolder) extendLong() *call { return h.extend(forever) }

// abandon delays all requests of a call, or all answers, until it has timed out.
func (h *impatientHolder) abandon(begin func() *call, delayAnswers bool) {
	h.actor.inject(func(m proxy.Message) proxy.Fate {
		// An extension counts as a Renew on a stream, and as a Close in a batch.
		isChange := m.Kind == proxy.Append || m.Kind == proxy.Renew || m.Kind == proxy.Close
		if !isChange || m.Answer != delayAnswers {
			return proxy.Fate{}
		}
		return proxy.Fate{Fault: proxy.Delay, Until: h.late}
	})
	begin().expect(protocol.Unavailable)
	h.actor.heal()
}

// complete makes a call until it has a result, because a starved machine can cause timeouts too.
func (h *impatientHolder) complete(begin func() *call) {
	h.actor.run.until(progress, func() string { return begin().expect("", protocol.Unavailable).Message })
}

// state describes what the hold's calls can change.
func (h *impatientHolder) state() string {
	r := h.actor.run
	ctx, cancel := r.bounded(harness)
	defer cancel()
	content, err := io.ReadAll(r.cluster.admin.File(ctx, h.grant.Lock))
	r.require(err == nil || errors.Is(err, client.ErrNotFound), harness, "%v", err)
	info, err := r.cluster.admin.GetLock(ctx, h.grant.Lock)
	r.must(harness, err)
	r.require(len(info.GetHolders()) == 1, leaseKept, "%s has lost %q", h.actor.name, h.lock)
	return fmt.Sprintf("the file %q and the hold deadline %d", content, info.GetHolders()[0].GetHoldDeadline())
}

func (h *impatientHolder) deliverLate() {
	close(h.late)
	h.actor.settle()
	h.actor.run.sleep(moment)
}

func (h *impatientHolder) requireNoLateEffect() {
	before := h.state()
	h.deliverLate()
	after := h.state()
	h.actor.run.require(after == before, ordered, "an abandoned call of %s has changed %s into %s", h.actor.name, before, after)
}

func (h *impatientHolder) endWait() {
	h.actor.heal() // a late request may have bound the session to a dead connection
	h.blocker.release()
	if granted := h.waiter.outcome("", protocol.Unavailable); granted != nil {
		granted.release()
	}
}

// abandonedWrite delivers a write after the next one has succeeded.
func abandonedWrite(r *run) {
	p := r.join(r.library)
	play := func(write func(*impatientHolder) *call) func(string) {
		return func(name string) {
			h := p.impatientHolder(name)
			h.abandon(func() *call { return write(h) }, false)
			h.complete(h.appendText)
			h.requireNoLateEffect()
			h.endWait()
			h.release()
		}
	}
	cases := map[string]func(string){"append": play((*impatientHolder).appendText)}
	if r.library.has(hasFiles) {
		cases["delete"] = play((*impatientHolder).deleteFile)
	}
	r.concurrently(cases)
}

// abandonedExtend gives up a shorter limit. That must apply until a later one has succeeded, and no longer.
func abandonedExtend(r *run) {
	p, short := r.join(r.library), r.lease(6*time.Second)
	r.concurrently(map[string]func(string){
		"replaced": func(name string) {
			h := p.impatientHolder(name)
			h.abandon(func() *call { return h.extend(short) }, false)
			h.complete(h.extendLong)
			h.requireNoLateEffect()
			r.sleep(short - h.actor.process.retryFor)
			r.require(h.held(), noLoss, "%s has lost its lock at a limit that it had replaced", h.actor.name)
			h.endWait()
			h.release()
		},
		"last": func(name string) {
			h := p.impatientHolder(name)
			before := h.state()
			h.abandon(func() *call { return h.extend(short) }, true)
			h.actor.inject(proxy.Partition)
			r.require(h.state() != before, staged, "the extension of %s has timed out before it arrived", h.actor.name)
			h.yieldTo(r.rival())
			h.deliverLate()
			h.endWait()
		},
	})
}

// refusedWrite refuses every append, as a full disk does. The holder must be able to give up and release.
func refusedWrite(r *run) {
	h := r.join(r.library).impatientHolder("lock")
	full := &dlmv1.Answer{Reason: dlmv1.Reason_REASON_DISK_FULL}
	h.actor.inject(proxy.Every(appendRequest, proxy.Fate{Fault: proxy.Refuse, Answer: full}))
	h.appendText().expect(protocol.Unavailable, protocol.Other)
	h.release()
	r.rival().acquire(theLock).release()
	h.endWait()
}

// abandonsSafely reports whether a library can play drawnTimeouts.
func (s *suite) abandonsSafely(l *library) bool {
	return l.has(hasTimeouts | hasAppends | hasFiles | hasHoldLimits | hasExtend)
}

// drawnTimeouts gives up calls before or after they take effect, and goes on using the hold.
func (p *process) drawnTimeouts(seed uint64) {
	name := p.library.name + "/timeouts"
	h, source := p.impatientHolder(name), proxy.Source(seed, name)
	calls := []func() *call{h.appendText, h.extendLong, h.deleteFile}
	for range 1 + source.IntN(3) {
		h.abandon(calls[source.IntN(len(calls))], source.IntN(3) == 0)
	}
	h.complete(calls[source.IntN(2)]) // a delete might find no file
	h.requireNoLateEffect()
	h.requireHeld()
	h.endWait()
	h.release()
}
