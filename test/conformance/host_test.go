package conformance

// The scenarios of this file show what a program can do to the library that it contains.

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"dlm/test/conformance/protocol"
	"dlm/test/conformance/proxy"
)

func (p *process) misbehave(how string) { p.send(protocol.Command{Op: "misbehave", Text: how}).ok() }

// requireTaken checks that the server still lists the holder, whatever its library says.
func (h *hold) requireTaken(c check) {
	holders, _ := h.actor.run.labels(h.lock)
	h.actor.run.require(slices.Contains(holders, h.actor.name), c, "%s has given up %q while its code runs", h.actor.name, h.lock)
}

// blockedLog loses a lock while no log handler returns. The signal must come, and other locks must last.
func blockedLog(r *run) {
	p := r.start(r.library)
	p.misbehave("blocked-log")
	a, bystander := p.actor("holder", r.lease(shortLease)), p.actor("bystander", r.lease(2*shortLease))
	h, other := a.acquire(theLock), bystander.acquire(request{Lock: "other"})
	signal := h.send("lost")
	a.inject(proxy.Partition)
	next := r.rival().acquire(theLock)
	signal.ok()
	a.heal()
	h.requireLost(signal.again())
	next.finish()
	other.untilRenewed(2)
	other.finish()
}

// busyThreads holds many locks while four threads compete for the GIL, or Java's common pool is busy.
func busyThreads(r *run) {
	a := r.start(r.library).actor("holder", r.lease(6*time.Second))
	holds := a.askMany("", 200, request{})
	holds.granted()
	a.process.misbehave("busy-threads")
	renewals := a.proxy.Seen(renewedAnswer) + 4
	r.until(leaseKept, func() string { return unless(a.proxy.Seen(renewedAnswer) >= renewals, "the holder does not renew") })
	a.process.misbehave("")
	holds.requireHeld()
	holds.release()
}

// interrupted raises exceptions from a signal handler at random points of many locks, or in Java
// interrupts and cancels. That must neither harm another lock nor leave one behind.
func interrupted(r *run) {
	a := r.start(r.library).actor("worker", r.lease(12*time.Second))
	h := a.acquire(theLock)
	jobs := request{Lock: r.prefix + "job/", TTL: a.ttl.Seconds()}
	a.process.send(protocol.Command{Op: "interrupt", Client: a.id, Request: jobs}).ok()
	r.untilNoLocks("job/") // the other lock keeps their session alive
	h.untilRenewed(1)
	h.finish()
}

// sharedObject lets a second thread or task use the holder's lock object.
func sharedObject(r *run) {
	a := r.join(r.library).actor("holder", forever)
	h := a.acquire(theLock)
	h.send("intrude").expect(protocol.Other)
	h.requireTaken(safeLeases)
	h.requireHeld()

	second := a.process.send(protocol.Command{Op: "share", Hold: h.id})
	r.sleep(200 * time.Millisecond)
	r.require(len(second.replies) == 0, safeLeases, "the second user did not wait for the first")
	h.send("release").ok()
	r.require(second.ok().Token > h.grant.token, fencing, "the second user has the first one's token")
}

// closeUnderWork closes a client whose code goes on working for longer than the TTL.
func closeUnderWork(r *run) {
	a := r.join(r.library).actor("holder", r.lease(shortLease))
	h := a.acquire(theLock)
	awaited := h
	if !r.library.has(queuesBehindOwn) {
		awaited = r.rival().acquire(request{Lock: "awaited"})
	}
	own, rival := a.enqueue(request{Lock: awaited.lock}), r.rival().enqueue(theLock)
	signal, closing := h.send("lost"), a.beginClose()
	signal.ok()
	own.outcome(protocol.Lost)
	if !r.library.fake {
		r.sleep(a.ttl * 3 / 2)
	}
	h.requireTaken(leaseKept)
	h.requireLost(signal.again())
	closing.ok()
	rival.granted().finish()
	if awaited != h {
		awaited.release()
	}
}

// revokeUnderWork revokes a lock. The library must leave the acknowledgement to the code under it.
func revokeUnderWork(r *run) {
	a := r.join(r.library).actor("holder", r.lease(12*time.Second))
	h, other := a.acquire(theLock), a.acquire(request{Lock: "other"})
	signal, waiter := h.send("lost"), r.rival().enqueue(theLock)
	r.revoke(h)
	signal.ok()
	r.sleep(300 * time.Millisecond)
	h.requireTaken(leaseKept)
	h.requireLost(signal.again())
	waiter.granted().finish()
	other.finish()
}

// revokedSession requires that a client goes on in a new session, while the old one's code still runs.
func revokedSession(r *run) {
	a := r.join(r.library).actor("holder", r.lease(12*time.Second))
	h := a.acquire(theLock)
	signal := h.send("lost")
	r.revokeSession(h)
	later := a.acquire(request{Lock: "later"})
	signal.ok()
	h.requireTaken(leaseKept)
	h.requireLost(signal.again())
	r.untilNoLocks("lock")
	later.finish()
}

func (r *run) sessionOf(h *hold) uint64 {
	ctx, cancel := r.bounded(harness)
	defer cancel()
	info, err := r.cluster.admin.GetLock(ctx, h.grant.Lock)
	r.must(harness, err)
	r.require(len(info.GetHolders()) == 1, leaseKept, "%s has lost %q", h.actor.name, h.lock)
	return info.GetHolders()[0].GetSession()
}

// deadWaiter kills a waiter just before its turn. Its session outlasts the scenario.
func deadWaiter(r *run) {
	blocker := r.rival().acquire(theLock)
	dead := r.start(r.library).actor("dead", forever)
	dead.enqueue(theLock)
	r.until(progress, func() string { return unless(dead.proxy.Seen(acquireRequest) > 1, "the waiter does not poll") })
	next := r.join(r.library).actor("next", forever).enqueue(theLock)
	dead.crash()
	r.until(harness, func() string {
		open, _ := dead.proxy.Connections()
		return unless(open == 0, "the dead waiter has %d connections", open)
	})
	blocker.release()
	next.granted().finish()
}

// ownQueue lets one client ask for a lock more often than it may be in the server's queue.
func ownQueue(r *run) {
	blocker, a := r.rival().acquire(theLock), r.join(r.library).actor("waiter", forever)
	const acquires = 12
	queued := acquires
	if r.library.has(speaksHTTP) {
		queued = 8
	}
	var queue []*attempt
	for i := range acquires {
		queue = append(queue, a.ask(theLock))
		r.until(progress, func() string {
			_, waiters := r.labels("lock")
			return unless(len(waiters) > min(i, queued-1), "%d waiters are in the queue", len(waiters))
		})
	}
	a.requireBusy(request{Lock: "lock", Wait: new(0.1)})
	blocker.release()
	if strings.HasPrefix(r.library.name, "python") { // its threads may have asked in any order once the queue was full
		together(r, queue, func(at *attempt) { at.granted().finish() })
		return
	}
	r.serve(queue)
}

// crowdedSemaphore has far more waiters than a process has descriptors. None may need a connection.
func crowdedSemaphore(r *run) {
	const permits, waiters = 10, 1200
	a := r.start(r.library).actor("crowd", forever)
	var crowd many
	for range waiters {
		crowd = append(crowd, a.ask(request{Lock: "lock", Permits: permits}))
	}
	inside := make(chan struct{}, permits)
	r.underWay()
	together(r, crowd, func(at *attempt) {
		at.awaitTurn()
		select {
		case inside <- struct{}{}:
		default:
			panic(failed(safeLeases, "more than %d hold the semaphore", permits))
		}
		<-inside
		at.send("release").ok()
	})
	_, opened := a.proxy.Connections()
	r.require(opened < mostConnections, result, "%d waiters have opened %d connections", waiters, opened)
}

// lostOnDemand is what a unit test does with a fake.
func lostOnDemand(r *run) {
	h := r.join(r.library).actor("holder", forever).acquire(theLock)
	signal, waiter := h.send("lost"), r.rival().enqueue(theLock)
	r.tellFake("expire", h.grant.Lock)
	next := waiter.granted()
	h.requireLost(signal)
	next.finish()
}

// tellFake sends a command to the fake cluster in the library's driver.
func (r *run) tellFake(op, name string) reply {
	d, err := r.library.shared()
	r.must(harness, err)
	return d.send(r, protocol.Command{Op: op, Request: request{Lock: name}}).ok()
}

func (r *run) inFake() bool { return r.library != nil && r.library.fake }

// askMany asks for n locks whose names begin with a prefix.
func (a *actor) askMany(prefix string, n int, options request) (all many) {
	for i := range n {
		options.Lock = fmt.Sprint(prefix, i)
		all = append(all, a.ask(options))
	}
	return all
}

// idleClient is never closed, as when a handler makes a client for each request.
func idleClient(r *run) {
	p := r.join(r.library)
	a := p.actor("idle", r.lease(shortLease))
	a.acquire(theLock).finish()
	p.actor("next", r.lease(shortLease)).acquire(theLock).finish() // the newest client may keep its session
	r.until(noOrphans, func() string {
		open, _ := a.proxy.Connections()
		return unless(open == 0, "the idle client has %d connections", open)
	})
}

// frozenClock holds a lock while a test framework has replaced the clocks and the timers.
func frozenClock(r *run) {
	a := r.start(r.library).actor("holder", r.lease(shortLease))
	a.process.misbehave("frozen-clock")
	h := a.acquire(theLock)
	h.untilRenewed(2)
	h.finish()
}

// again asks for another hold through the lock object of h.
func (h *hold) again(manual bool) *attempt {
	a, asked := h.actor, h.grant.Request
	asked.Manual = manual
	at := &attempt{actor: a, lock: h.lock, floor: a.run.ledger.Floor()}
	at.call = a.process.send(protocol.Command{Op: "acquire", Hold: h.id, Request: asked})
	return at
}

// requireTokens checks which holds of a lock the server lists.
func (r *run) requireTokens(lock string, want ...*hold) {
	r.until(safeLeases, func() string {
		ctx, cancel := r.bounded(harness)
		defer cancel()
		info, err := r.cluster.admin.GetLock(ctx, r.prefix+lock)
		r.must(harness, err)
		var tokens []uint64
		for _, holder := range info.GetHolders() {
			tokens = append(tokens, holder.GetToken())
		}
		for _, h := range want {
			r.require(slices.Contains(tokens, h.grant.token), safeLeases, "%v was released while its code runs", h.grant)
		}
		return unless(len(tokens) == len(want), "%d hold %q, want %d", len(tokens), lock, len(want))
	})
}

// movedBlocks begins the blocks of one semaphore in one thread, and ends them in others, out of order.
func movedBlocks(r *run) {
	first := r.join(r.library).actor("server", forever).acquire(request{Lock: "lock", Permits: 3})
	first.release()
	var blocks []*hold
	for slot := range uint64(3) {
		blocks = append(blocks, first.again(false).granted().requireSlots(slot))
	}
	blocks[1].release()
	r.requireTokens("lock", blocks[0], blocks[2])
	last := first.again(false).granted().requireSlots(1)
	blocks[0].requireSlots(0).release()
	r.requireTokens("lock", blocks[2], last)
	last.release()
	blocks[2].requireSlots(2).release()
}

// boundedPool acquires a semaphore's permits in one thread, and releases them in others.
func boundedPool(r *run) {
	a := r.join(r.library).actor("pool", forever)
	first := a.acquire(request{Lock: "lock", Permits: 2})
	first.release()
	jobs := many{first.again(true), first.again(true)}
	jobs.granted()
	third := first.again(true)
	r.until(progress, func() string {
		holders, waiters := r.labels("lock")
		return unless(len(holders) == 2 && len(waiters) == 1, "%q hold and %q wait", holders, waiters)
	})
	jobs.release()
	third.ok()
	third.send("release").ok()
}

// badInput requires that the fakes refuse what a cluster refuses.
func badInput(r *run) {
	a := r.join(r.library).actor("client", forever)
	bad := []request{{Lock: "line\n"}, {Lock: "a/../b"}, {Lock: "next\u0085line"}, {Lock: "lock", Permits: 2, Weight: 3}}
	for _, options := range []map[string]any{
		{"permits": 2.5}, {"permits": 1e20}, {"permits": true}, {"permits": 2, "weight": 1.5}, {"value": 8080},
	} {
		if r.library.has(takesAnyType) {
			bad = append(bad, request{Lock: "lock", Options: options})
		}
	}
	if strings.HasPrefix(r.library.name, "typescript") { // Python's signatures leave no room for these
		for _, options := range []map[string]any{{"mode": "read"}, {"weight": 2}, {"mode": "exclusive", "permits": 2}} {
			bad = append(bad, request{Lock: "lock", Options: options})
		}
	}
	for _, asked := range bad {
		a.ask(asked).outcome(protocol.Invalid)
	}
	h := a.acquire(request{Lock: "a..b/..c"})
	a.process.send(protocol.Command{Op: "append", Hold: h.id, File: "../file", Text: "text"}).expect(protocol.Invalid)
	h.finish()
}
