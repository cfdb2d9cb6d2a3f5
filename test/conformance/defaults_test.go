package conformance

// The scenarios of this file check what a program gets that uses a library in the plainest way.

import (
	"net/http"
	"slices"
	"time"

	"dlm/client"
	"dlm/test/conformance/protocol"
	"dlm/test/conformance/proxy"
)

// revokedPlainLock revokes locks that were taken with a plain call. Each passes on with its release,
// and not before. A client that forgets the release gets the lock again all the same.
func revokedPlainLock(r *run) {
	p, rival := r.join(r.library), r.rival()
	passOn := func(name string, revoke func(*hold)) {
		h := p.actor(name, r.lease(9*time.Second)).acquire(request{Lock: name, Manual: true})
		signal, waiter := h.send("lost"), rival.enqueue(request{Lock: name})
		revoke(h)
		signal.ok()
		r.sleep(moment)
		h.requireTaken(leaseKept)
		h.requireLost(signal.again())
		r.sleep(moment)
		holders, _ := r.labels(name)
		r.require(!slices.Contains(holders, h.actor.name), noLoss, "%s blocks %q after its release", h.actor.name, name)
		waiter.granted().finish()
	}
	cases := map[string]func(string){
		"lock": func(name string) { passOn(name, func(h *hold) { r.revoke(h) }) },
		"forgotten": func(name string) {
			a := p.actor(name, r.lease(shortLease))
			h := a.acquire(request{Lock: name, Manual: true})
			r.revoke(h)
			h.send("lost").ok()
			a.acquire(request{Lock: name, Manual: true}).finish()
			h.send("release").expect(protocol.Lost)
		},
	}
	if !r.inFake() {
		cases["session"] = func(name string) { passOn(name, func(h *hold) { r.revokeSession(h) }) }
	}
	r.concurrently(cases)
}

func (r *run) revokeSession(h *hold, options ...client.RevokeOption) {
	ctx, cancel := r.bounded(harness)
	defer cancel()
	r.must(leaseKept, r.cluster.admin.RevokeSession(ctx, r.sessionOf(h), options...))
}

// releaseWait is how long a library makes its caller wait for the answer to a release.
const releaseWait = 5 * time.Second

// lossInRelease revokes locks and sessions long before their next renewal, and drops the notices. Only
// the result of the release can keep the work from reporting success.
func lossInRelease(r *run) {
	p := r.join(r.library)
	revoking := func(revoke func(*hold, ...client.RevokeOption), options ...client.RevokeOption) func(string) {
		return func(name string) {
			a := p.actor(name, forever)
			h := a.acquire(request{Lock: name, Guarded: true})
			a.inject(withoutNotices)
			revoke(h, options...)
			release := h.send("release")
			got := release.expect("", protocol.Lost)
			if got.Error == "" {
				r.require(got.arrived.Sub(release.sent) < releaseWait, staged, "%s has not waited for a late answer", a.name)
				panic(failed(result, "%s reports success after a revocation", a.name))
			}
		}
	}
	cases := map[string]func(string){"revoked": revoking(r.revoke)}
	if !r.inFake() {
		cases["taken"] = revoking(r.revoke, client.RevokeNow())
		cases["session-revoked"] = revoking(r.revokeSession)
		cases["session-ended"] = revoking(r.revokeSession, client.RevokeNow())
	}
	r.concurrently(cases)
}

// waitInOutage tries, and waits for a limited time, while nothing is answered or sessions are refused, as
// after a restore. Each call must end long before the client's retries would, and not as busy.
func waitInOutage(r *run) {
	p := r.join(r.library)
	overloaded := proxy.Fate{Fault: proxy.Refuse}
	if r.library.has(speaksHTTP) {
		body := `{"reason":"overloaded","message":"this cluster was restored, and grants no locks yet"}`
		overloaded = proxy.Fate{Fault: proxy.Substitute, Response: proxy.Response{Status: http.StatusServiceUnavailable, Body: body}}
	}
	requireUnavailable := func(a *actor, name string, rule proxy.Rule) {
		a.inject(rule)
		r.underWay()
		calls := []request{{Lock: name, Wait: try}, {Lock: name + "/wait", Wait: new(0.5)}}
		if r.library.has(queuesBehindOwn) { // else the client's first call makes the lock busy
			calls = append(calls, calls[0])
		}
		together(r, calls, func(asked request) {
			asked.Guarded = true
			at := a.ask(asked)
			took := at.expect(protocol.Unavailable).arrived.Sub(at.sent)
			r.require(took.Seconds() >= *asked.Wait, result, "%s has waited for %v of %v s", a.name, took, *asked.Wait)
		})
		a.heal()
		a.acquire(request{Lock: name, Guarded: true}).release()
	}
	r.concurrently(map[string]func(string){
		"unreachable": func(name string) { requireUnavailable(p.actor(name, forever), name, proxy.Partition) },
		"restored": func(name string) {
			requireUnavailable(p.actor(name, forever), name, proxy.Every(proxy.Message{Kind: proxy.Open}, overloaded))
		},
		"cut-off": func(name string) {
			a := p.actor(name, forever)
			anchor := a.acquire(request{Lock: name + "/anchor", Guarded: true})
			requireUnavailable(a, name, proxy.Partition)
			anchor.release()
		},
	})
}

// releaseInLongOutage releases a lock while the server is down for several leases. Cluster time stands
// still, so the lock must be freed by its release, and not by the rest of its lease.
func releaseInLongOutage(r *run) {
	r.ownCluster(clusterSpec{program: r.server, size: 1})
	ttl := r.lease(5 * time.Second)
	down := 3*ttl + 2*time.Second
	if *long {
		down += 30 * time.Second
	}
	h := r.join(r.library).actor("holder", ttl).acquire(theLock)
	r.must(harness, r.cluster.Kill(0))
	finishing := h.send("release")
	r.sleep(down)
	r.must(harness, r.cluster.Start(0))
	finishing.expect("", protocol.Lost) // Go waits for the answer, until its lease is over
	r.untilNoSessions()
	r.require(!isLoss(r.records()[h.grant.token]), noLoss, "%s has left a released lock to expire", h.actor.name)
}

// tryBesideOwnSlots tries a pool while the same client has a slot, waits for a disabled one, and has yet
// to release a revoked one. Only the lack of a free slot may fail a try.
func tryBesideOwnSlots(r *run) {
	a := r.phoneUsers(1)[0]
	a.ttl = r.lease(12 * time.Second) // so that a renewal soon reports the revocation
	trying := func(asked request) request {
		asked.Wait = try
		return asked
	}
	requireFreeSlot := func() {
		a.acquire(trying(phone("name=galaxy"))).requirePhones("galaxy").release()
		r.until(progress, func() string {
			holders, _ := r.labels(phonePool)
			return unless(len(holders) == 1, "the pool is held by %q", holders)
		})
	}
	r.changePoolOf(phonePool, "disable", phones["iphone"].Number)
	own := a.acquire(phone("name=pixel"))
	waiter := a.enqueue(phone("name=iphone"))
	requireFreeSlot()

	r.revoke(own)
	own.send("lost").ok()
	requireFreeSlot()
	last := a.acquire(trying(anyPhone)).requirePhones("galaxy")
	a.ask(trying(phone("name=galaxy"))).expect(protocol.Busy)

	own.send("release").expect(protocol.Lost)
	last.release()
	r.changePoolOf(phonePool, "enable", phones["iphone"].Number)
	waiter.granted().release()
}

// threadLocksAgain revokes the lock of a Java thread that unlocks only what it still holds. The thread
// must be told of the loss, and get a new hold when it locks again.
func threadLocksAgain(r *run) {
	a := r.join(r.library).actor("holder", forever)
	asked := request{Lock: r.prefix + theLock.Lock, TTL: a.ttl.Seconds()}
	job := a.process.send(protocol.Command{Op: "relock", Client: a.id, Request: asked})
	r.until(progress, func() string {
		holders, _ := r.labels(theLock.Lock)
		return unless(len(holders) == 1, "%s does not lock", a.name)
	})
	r.underWay()
	r.sleep(moment) // the revocation must not overtake the grant
	r.revoke(&hold{grant: grant{Request: asked}})
	got := job.ok()
	r.require(!got.Held, safeLeases, "the thread holds its lock after the loss")
	r.require(len(got.Tokens) == 2 && got.Tokens[0] != got.Tokens[1], fencing, "the thread has had the tokens %q", got.Tokens)
}
