package conformance

// The scenarios of this file use calls that only one language has. In each, a loss must reach the work, and
// no lock may be left behind or released under running work.

import (
	"slices"
	"time"

	"dlm/test/conformance/protocol"
	"dlm/test/conformance/proxy"
)

// stubbornBlock lets asyncio blocks ignore the end of their locks. Each must be cancelled, and end as lost.
func stubbornBlock(r *run) {
	p, ttl := r.join(r.library), r.lease(shortLease)
	revoked := p.actor("revoked", ttl).acquire(request{Lock: "revoked", Style: "stubborn"})
	limited := p.actor("limited", forever).acquire(request{Lock: "limited", Style: "stubborn", HoldLimit: ttl.Seconds()})
	holds := []*hold{revoked, limited}
	r.revoke(revoked)
	if !r.inFake() {
		cut := p.actor("cut", ttl).acquire(request{Lock: "cut", Style: "stubborn"})
		cut.actor.inject(proxy.Partition)
		cut.send("lost").ok()
		cut.actor.heal()
		holds = append(holds, cut)
	}
	for _, h := range holds {
		r.until(progress, func() string { return unless(!h.isRunning(), "the block of %s works on", h.actor.name) })
		h.send("release").expect(protocol.Lost)
	}
}

func (h *hold) isRunning() bool { return h.send("running").ok().Held }

// blockAfterClose closes the client of an asyncio block, which must keep running, and keep its lock.
func blockAfterClose(r *run) {
	a := r.join(r.library).actor("holder", r.lease(shortLease))
	h := a.acquire(request{Lock: theLock.Lock, Style: "stubborn"})
	closing := a.beginClose()
	h.send("lost").ok()
	r.sleep(a.ttl * 3 / 2)
	h.requireTaken(leaseKept)
	r.require(h.isRunning(), leaseKept, "the close has cancelled the block")
	h.send("release").expect(protocol.Lost)
	closing.ok()
}

// inheritedContext has a thread wait for a lock that its starter has failed to get. The thread inherits the
// starter's context, as on a free-threaded Python. The starter's release must not end its hold.
func inheritedContext(r *run) {
	first := r.rival().acquire(theLock)
	a := r.start(r.library, "PYTHON_THREAD_INHERIT_CONTEXT=1").actor("holder", forever)
	waiter := a.enqueue(request{Lock: theLock.Lock, Style: "deputy"})
	first.release()
	h := waiter.granted()
	h.requireTaken(safeLeases)
	h.finish()
}

// decoratedGenerator decorates a generator function, which must keep its lock, and a context manager, whose
// code would run without it.
func decoratedGenerator(r *run) {
	a := r.join(r.library).actor("holder", forever)
	a.ask(request{Lock: theLock.Lock, Style: "manager"}).expect(protocol.Other)
	h := a.acquire(request{Lock: theLock.Lock, Style: "generator"})
	h.requireTaken(safeLeases)
	h.finish()
}

// timedGet lets the get of a Java future time out, and that of a dependent stage. The acquire must leave the queue.
func timedGet(r *run) {
	a, h := r.join(r.library).actor("waiter", forever), r.rival().acquire(theLock)
	a.acquire(request{Lock: "first"}).release() // so that the acquires below get as far as the queue
	for _, future := range []string{"acquire", "dependent"} {
		asked := request{Lock: r.prefix + theLock.Lock, TTL: a.ttl.Seconds(), Wait: new(0.5)}
		a.process.send(protocol.Command{Op: "timed_get", Client: a.id, Text: future, Request: asked}).expect(protocol.Busy)
		r.until(noOrphans, func() string {
			_, waiters := r.labels(theLock.Lock)
			return unless(!slices.Contains(waiters, a.name), "the %s future still waits", future)
		})
	}
	h.finish()
}

// failedReentry revokes the lock of a Java thread, whose helpers then try to lock it again. It must stay
// taken until the outer code unlocks it.
func failedReentry(r *run) {
	a := r.join(r.library).actor("holder", r.lease(12*time.Second))
	asked := request{Lock: r.prefix + theLock.Lock, TTL: a.ttl.Seconds()}
	job := a.process.send(protocol.Command{Op: "reenter", Client: a.id, Request: asked})
	isTaken := func() bool {
		holders, _ := r.labels(theLock.Lock)
		return slices.Contains(holders, a.name)
	}
	r.until(progress, func() string { return unless(isTaken(), "%s does not lock", a.name) })
	r.underWay()
	r.sleep(moment) // the revocation must not overtake the grant
	r.revoke(&hold{grant: grant{Request: asked}})
	outer := job.ok().ID
	r.sleep(moment)
	r.require(isTaken(), leaseKept, "a failed reentry has released the lock of the outer code")
	a.process.send(protocol.Command{Op: "release", Hold: outer}).expect("", protocol.Lost)
	r.until(noOrphans, func() string { return unless(!isTaken(), "the outer unlock has not released the lock") })
}

// savedPosition begins a watch at a position that its program has saved. That could be of another cluster,
// so the watch must list a lock that was taken before it.
func savedPosition(r *run) {
	a := r.join(r.library).actor("watcher", forever)
	watch := func(position uint64) reply {
		return a.process.send(protocol.Command{Op: "watch", Client: a.id, Number: position, Request: request{Lock: r.prefix}}).ok()
	}
	earlier := a.acquire(request{Lock: "earlier"})
	saved := watch(0).Offset
	later := a.acquire(request{Lock: "later"})
	got := watch(saved)
	r.require(got.Held && len(got.Files) == 2, result, "the watch begins with %q, complete: %t", got.Files, got.Held)
	earlier.finish()
	later.finish()
}
