package conformance

// The scenarios of this file end one lock of a client while another keeps their session alive.

import (
	"fmt"
	"slices"
	"time"

	"dlm/core"
	"dlm/test/conformance/protocol"
	"dlm/test/conformance/proxy"
)

// serviceLease leaves time for several attempts at each renewal.
const serviceLease = 5 * time.Second

// requireKept waits for n more renewals. The faults meanwhile are no reason to lose the lock.
func (h *hold) requireKept(n int) {
	a := h.actor
	n += a.proxy.Seen(renewedAnswer)
	a.run.until(leaseKept, func() string {
		renewed := a.proxy.Seen(renewedAnswer) >= n
		a.run.require(h.held(), noLoss, "%s has lost %q", a.name, h.lock)
		return unless(renewed, "%s does not renew", a.name)
	})
}

// requireNoOrphans checks that the locks of holds which have ended are free within a TTL, while h
// lives on. It counts the client's renewals too, so that a starved client gets more time.
func (h *hold) requireNoOrphans(locks ...string) {
	const renewalsPerTTL = 4
	a, r := h.actor, h.actor.run
	due, renewals := time.Now().Add(a.ttl*3/2), a.proxy.Seen(renewedAnswer)+renewalsPerTTL+1
	for _, lock := range locks {
		r.until(progress, func() string {
			overdue := time.Now().After(due) && a.proxy.Seen(renewedAnswer) >= renewals
			holders, _ := r.labels(lock)
			taken := slices.Contains(holders, a.name)
			r.require(!taken || !overdue, noOrphans, "%s keeps %q alive beside %q", a.name, lock, h.lock)
			return unless(!taken, "%s still has %q", a.name, lock)
		})
	}
	h.requireHeld()
}

// refusedRelease lets a proxy respond to the first copies of a release in dlm's place. On a stream,
// the response is that of an overloaded server.
func refusedRelease(r *run) {
	a := r.join(r.library).actor("service", r.lease(serviceLease))
	anchor, job := a.acquire(request{Lock: "anchor"}), a.acquire(theLock)
	refusal := proxy.Fate{Fault: proxy.Refuse}
	if r.library.has(speaksHTTP) {
		refusal = proxy.Fate{Fault: proxy.Substitute, Response: proxy.Responses[0]}
	}
	a.inject(proxy.First(4, closeRequest, refusal))
	job.release()
	a.untilInjected(1)
	anchor.requireNoOrphans(job.lock)
	anchor.finish()
}

// lostLeader never releases a lock that its library has reported as lost.
func lostLeader(r *run) { r.join(r.library).loseBesideLivingLock("") }

// loseBesideLivingLock withholds renewals until a leader is told of its loss. That comes early, so the
// client's other lock survives.
func (p *process) loseBesideLivingLock(prefix string) {
	r, late := p.run, make(chan struct{})
	a := p.actor("leader", r.lease(8*time.Second))
	anchor, leader := a.acquire(request{Lock: prefix + "other"}), a.acquire(request{Lock: prefix + "leader", Lead: "here"})
	a.inject(proxy.Every(proxy.Message{Kind: proxy.Renew}, proxy.Fate{Fault: proxy.Delay, Until: late}))
	leader.send("lost").ok()
	a.proxy.SetRule(nil)
	close(late)
	leader.requireTaken(leaseKept) // its code has yet to stop
	anchor.requireNoOrphans(leader.lock)
	leader.send("release").expect(protocol.Lost)
	anchor.finish()
}

// leftToHoldLimit throttles an action, more often than a client may have sessions.
func leftToHoldLimit(r *run) {
	a := r.join(r.library).actor("throttled", forever)
	anchor := a.acquire(request{Lock: "anchor"})
	for range 70 {
		// The limit can pass before the grant arrives.
		a.ask(request{Lock: "lock", HoldLimit: 0.05, Manual: true}).expect("", protocol.Lost)
	}
	r.untilNoLocks("lock")
	anchor.finish()
}

// holdLimit requires that the holder is told before its limit, and that the lock stays taken until then.
func holdLimit(r *run) {
	limit := r.lease(5 * time.Second)
	a, rival := r.join(r.library).actor("holder", forever), r.rival()
	before := time.Now()
	h := a.acquire(request{Lock: "lock", HoldLimit: limit.Seconds()})
	waiter := rival.enqueue(theLock)
	h.send("lost").ok()
	least := limit
	if r.library.has(endsAtOwnLimit) {
		least -= limit * time.Duration(core.DefaultLimits().GetDriftPpm()) / 1e6
	} else {
		h.requireTaken(leaseKept)
	}
	next := waiter.granted()
	kept := next.grant.reported.Sub(before)
	r.require(kept >= least, result, "a hold limit of %v ended after %v", limit, kept)
	h.send("release").expect(protocol.Lost)
	next.finish()
}

// closedWithoutRelease closes a client that has a lock from a call, while a block keeps another.
// The first must stay taken at first, and then end as a loss, with its lock-delay.
func closedWithoutRelease(r *run) {
	const delay = 2 * time.Second
	a, rival := r.join(r.library).actor("holder", r.lease(shortLease)), r.rival()
	block := a.acquire(request{Lock: "block"})
	forgotten := a.acquire(request{Lock: "lock", Manual: true, LockDelay: delay.Seconds()})
	waiter, signal := rival.enqueue(theLock), forgotten.send("lost")
	closing := a.beginClose()
	signal.ok()
	taken := time.Now()
	forgotten.requireTaken(leaseKept)
	r.until(noOrphans, func() string {
		asked := time.Now()
		holders, _ := r.labels("lock")
		if slices.Contains(holders, a.name) {
			taken = asked
			return fmt.Sprintf("%s still has the lock", a.name)
		}
		return ""
	})
	next := waiter.granted()
	free := next.grant.reported.Sub(taken)
	r.require(free >= delay, result, "a lock-delay of %v ended after %v", delay, free)
	block.requireTaken(leaseKept)
	block.send("release").expect(protocol.Lost)
	closing.ok()
	next.finish()
}
