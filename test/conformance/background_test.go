package conformance

// The scenarios of this file release locks without waiting. No lease expires in them.

import (
	"fmt"
	"time"

	"dlm/test/conformance/protocol"
	"dlm/test/conformance/proxy"
)

var inBackground = request{Lock: "lock", Background: true}

// releasesInBackground reports whether a library has the option.
func (s *suite) releasesInBackground(l *library) bool {
	return l.has(hasBackgroundReleases)
}

// backgroundRelease makes no request after a release, which must arrive all the same.
func backgroundRelease(r *run) {
	a, rival := r.join(r.library).actor("holder", forever), r.rival()
	for _, manual := range []bool{false, true} {
		h := a.acquire(request{Lock: "lock", Background: true, Manual: manual})
		h.append("")
		h.send("release").ok()
		r.until(noOrphans, func() string {
			holders, _ := r.labels("lock")
			return unless(len(holders) == 0, "%q still has the lock", holders)
		})
		rival.acquire(theLock).finish()
	}
	a.tryAgain("lock", 5)
}

// tryAgain tries a lock right after each of its own releases. Every try must get a new token.
func (a *actor) tryAgain(lock string, times int) {
	asked := request{Lock: lock, Background: true, Wait: try}
	h := a.acquire(asked)
	for range times {
		h = h.replace(asked)
	}
	h.finish()
}

// replace releases a hold, and at once acquires another.
func (h *hold) replace(asked request) *hold {
	at := h.releaseAndAsk(asked)
	h.ending.ok()
	return at.granted()
}

// backgroundShares requires that a release leaves together with the next acquire. A starved client
// misses that moment, so once is enough.
func backgroundShares(r *run) {
	p := r.join(r.library)
	for name, next := range map[string]request{"other": {Lock: "other"}, "same": theLock, "try": {Lock: "lock", Wait: try}} {
		a := p.actor(name, forever)
		next.Background = true
		r.until(result, func() string {
			a.acquire(inBackground).replace(next).release()
			return unless(a.proxy.Shared() > 0, "%s sends each release alone", a.name)
		})
		r.untilNoLocks("")
	}
}

// backgroundOrder locks the same name again while another client waits for it (G7).
func backgroundOrder(r *run) {
	a, rival := r.join(r.library).actor("holder", forever), r.rival()
	h := a.acquire(inBackground)
	waiter := rival.enqueue(theLock)
	again := h.releaseAndAsk(inBackground)
	h.ending.ok()
	first := waiter.granted()
	first.finish()
	second := again.granted()
	r.must(fairness, judgeOrder([]grant{first.grant, second.grant}))

	waiter = rival.enqueue(theLock)
	again = second.releaseAndAsk(request{Lock: "lock", Background: true, Wait: try})
	second.ending.ok()
	again.outcome(protocol.Busy)
	waiter.granted().finish()
}

// backgroundOvertaken holds a release back until the server has refused a try of the same lock.
func backgroundOvertaken(r *run) {
	p, refusal := r.join(r.library), proxy.Message{Kind: proxy.Acquire, Answer: true}
	for _, asked := range []request{{Lock: "exclusive"}, {Lock: "semaphore", Permits: 1}} {
		if asked.Permits > 0 && r.library.name == "go" {
			continue // Go repeats only a try whose refusal names the released token, which a semaphore's does not
		}
		asked.Background, asked.Wait = true, try
		a, late := p.actor(asked.Lock, forever), make(chan struct{})
		h := a.acquire(asked)
		a.inject(proxy.Every(closeRequest, proxy.Fate{Fault: proxy.Delay, Until: late}))
		h.release()
		a.untilInjected(1)
		at := a.ask(asked)
		r.until(staged, func() string { return unless(a.proxy.Seen(refusal) > 0, "the try of %s was not refused", a.name) })
		close(late)
		at.granted().release()
	}
}

// backgroundFaults gives each fault to a release that leaves alone.
func backgroundFaults(r *run) { r.faultsInBackground(closeRequest) }

// backgroundFaultsInTry gives each fault to the try that follows a release, and so to their batch.
func backgroundFaultsInTry(r *run) { r.faultsInBackground(acquireRequest, grantAnswer) }

func (r *run) faultsInBackground(messages ...proxy.Message) {
	p := r.join(r.library)
	together(r, proxy.Faults, func(fault proxy.Fault) {
		together(r, messages, func(m proxy.Message) {
			name := fmt.Sprintf("%s-%s-%t", fault, m.Kind, m.Answer)
			a, asked := p.actor(name, forever), request{Lock: name + "/", Background: true, Wait: try}
			h := a.acquire(asked)
			a.inject(proxy.First(1, m, proxy.Fate{Fault: fault, After: 700 * time.Millisecond}))
			if m != closeRequest {
				h = h.replace(asked)
				a.settle() // a late copy of the release must not end the new hold
			}
			h.finish()
			a.untilInjected(1)
			r.untilNoLocks(name + "/")
		})
	})
}

// backgroundClose kills a process as soon as its client is closed.
func backgroundClose(r *run) { r.endAfterLostRelease((*actor).close) }

// backgroundExit lets a process end without closing its client.
func backgroundExit(r *run) {
	r.endAfterLostRelease(func(a *actor) {
		a.process.send(protocol.Command{Op: "exit"})
		select {
		case <-a.process.silent:
		case <-time.After(patience):
			panic(failed(progress, "%v does not exit", a.process.driver))
		}
	})
}

// endAfterLostRelease drops the first copy of a release, so only a client that waits can free the lock.
func (r *run) endAfterLostRelease(end func(*actor)) {
	const releaseWait = 5 * time.Second // after that, a library may give up
	a := r.start(r.library).actor("holder", forever)
	h := a.acquire(inBackground)
	a.inject(proxy.First(1, closeRequest, proxy.Fate{Fault: proxy.Drop}))
	h.release()
	a.untilInjected(1)
	began := time.Now()
	end(a)
	a.crash()
	holders, _ := r.labels("lock")
	r.require(len(holders) == 0 || time.Since(began) < releaseWait, staged, "the servers were too slow for %s", a.name)
	r.require(len(holders) == 0, noOrphans, "%s has ended before its release", a.name)
}
