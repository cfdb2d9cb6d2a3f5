package conformance

// The scenarios of this file check that a client follows each request to its result (R8, R9, R10). Their
// clients keep one lock throughout, because the end of an idle session would hide an orphan.

import (
	dlmv1 "dlm/api/dlm/v1"
	"dlm/test/conformance/protocol"
	"dlm/test/conformance/proxy"
)

// undecidedAnswers refuses the first copy of an acquire, an append and a release with each answer that is
// no result.
func undecidedAnswers(r *run) {
	p := r.join(r.library)
	reasons := []dlmv1.Reason{
		dlmv1.Reason_REASON_NOT_LEADER, dlmv1.Reason_REASON_UNAVAILABLE, dlmv1.Reason_REASON_OVERLOADED,
		dlmv1.Reason_REASON_WINDOW_FULL, dlmv1.Reason_REASON_DISK_FULL,
	}
	together(r, reasons, func(reason dlmv1.Reason) {
		name := reason.String()
		a := p.actor(name, forever)
		anchor := a.acquire(request{Lock: name + "/anchor"})
		refusal := proxy.Fate{Fault: proxy.Refuse, Answer: &dlmv1.Answer{Reason: reason}}
		if reason == dlmv1.Reason_REASON_WINDOW_FULL {
			refusal.Answer.Index = 1 // the log decides this one
		}
		a.inject(proxy.First(1, acquireRequest, refusal))
		h := a.acquire(request{Lock: name + "/job"})
		a.inject(proxy.First(1, appendRequest, refusal))
		h.append("")
		a.inject(proxy.First(1, closeRequest, refusal))
		h.release()
		r.untilNoLocks(h.lock)
		anchor.finish()
	})
}

// repeatedWait loses the grant of an acquire with a timeout. A copy with the rest of the time would be
// another request.
func repeatedWait(r *run) {
	a := r.join(r.library).actor("client", forever)
	anchor := a.acquire(request{Lock: "anchor"})
	a.inject(proxy.First(1, grantAnswer, proxy.Fate{Fault: proxy.Cut}))
	a.acquire(request{Lock: "lock", Wait: new(forever.Seconds())}).finish()
	r.untilNoLocks("lock")
	anchor.finish()
}

// crossedCancel cancels an acquire that has been granted. Either answer may be the first to say so.
func crossedCancel(r *run) {
	a := r.start(r.library).actor("client", forever)
	anchor := a.acquire(request{Lock: "anchor"})
	cancelAnswer := proxy.Message{Kind: proxy.Close, Answer: true, OK: true}
	for _, order := range [][2]proxy.Message{{grantAnswer, cancelAnswer}, {cancelAnswer, grantAnswer}} {
		gates := map[proxy.Message]chan struct{}{grantAnswer: make(chan struct{}), cancelAnswer: make(chan struct{})}
		a.inject(func(m proxy.Message) proxy.Fate {
			if gates[m] == nil {
				return proxy.Fate{}
			}
			return proxy.Fate{Fault: proxy.Delay, Until: gates[m]}
		})
		grants, cancels := a.proxy.Seen(grantAnswer), a.proxy.Seen(cancelAnswer)
		at := a.ask(request{Lock: "lock", Cancellable: true})
		r.until(progress, func() string {
			holders, _ := r.labels("lock") // the proxy also counts a late answer to the previous acquire
			return unless(len(holders) > 0 && a.proxy.Seen(grantAnswer) > grants, "the lock is not granted")
		})
		at.cancel()
		at.outcome(protocol.Cancelled)
		r.until(noOrphans, func() string { return unless(a.proxy.Seen(cancelAnswer) > cancels, "the server is not told") })
		close(gates[order[0]])
		r.sleep(moment)
		close(gates[order[1]])
		r.untilNoLocks("lock")
	}
	anchor.finish()
}

// oldRequest drops the copies of a release while two windows of later requests pass. It can still take
// effect only if each of those has said that it is awaited.
func oldRequest(r *run) {
	const window = 16
	r.ownCluster(clusterSpec{program: r.server, size: 1})
	r.must(harness, r.cluster.admin.SetLimits(r.ctx, &dlmv1.Limits{Window: window}))
	a := r.join(r.library).actor("client", forever)
	anchor, h := a.acquire(request{Lock: "anchor"}), a.acquire(theLock)
	token := h.grant.token
	a.tap(func(_ proxy.Message, c proxy.Content) proxy.Fate {
		if c.Request.GetRelease().GetToken() == token {
			return dropped
		}
		return proxy.Fate{}
	})
	releasing := h.send("release")
	a.untilInjected(1)
	for range window {
		a.acquire(request{Lock: "passing"}).release()
	}
	a.heal()
	r.untilNoLocks("lock")
	releasing.ok()
	anchor.finish()
}
