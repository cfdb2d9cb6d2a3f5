package conformance

// The scenarios of this file stop, fork and suspend the client's process.

import (
	"os"
	"path/filepath"
	"slices"
	"time"

	"dlm/client"
	"dlm/test/conformance/protocol"
	"dlm/test/conformance/proxy"
)

// shortLease is for scenarios that wait for it to expire.
const shortLease = 4 * time.Second

// pausedHolder stops a holder until a rival has its lock. The question is waiting when it resumes.
func pausedHolder(r *run) {
	a, rival := r.start(r.library).actor("holder", r.lease(shortLease)), r.rival()
	h := a.acquire(theLock)
	signal := h.send("lost")
	a.process.pause()
	next := rival.acquire(theLock)
	next.append("")
	question := h.send("held")
	a.process.resume()
	h.record(question.sent, question.ok().Held)
	h.requireLost(signal)
	next.finish()
}

// pausedWaiter is granted the lock while it is stopped, and reads that answer after its lease.
func pausedWaiter(r *run) {
	a, rival := r.start(r.library).actor("waiter", r.lease(shortLease)), r.rival()
	blocker := rival.acquire(theLock)
	waiter := a.enqueue(theLock)
	a.process.pause()
	blocker.release()
	holders, _ := r.labels("lock")
	r.require(slices.Contains(holders, a.name), staged, "the waiter expired before its turn")
	next := rival.acquire(theLock)
	a.process.resume()
	// The client may fail, or queue again. It must not take the old grant for a lock that it holds.
	next.finish()
	if h := waiter.outcome("", protocol.Lost); h != nil {
		h.held()
		h.send("release").expect("", protocol.Lost)
	}
}

// blockedPastLease keeps the library from running until a rival has the lock. No timer can fire
// between the end of that and the question, so only a look at the clock gives the right answer.
func blockedPastLease(gil bool) func(*run) {
	return func(r *run) {
		a, rival := r.start(r.library).actor("holder", r.lease(shortLease)), r.rival()
		h := a.acquire(theLock)
		signal := h.send("lost")
		unblock := h.block(gil)
		a.inject(proxy.Partition) // a library may renew from a thread that still runs
		next := rival.acquire(theLock)
		next.append("")
		unblock()
		a.heal()
		h.requireLost(signal)
		next.finish()
	}
}

// blockedWithinLease makes a renewal late, but not too late. The library has to warn of that.
func blockedWithinLease(gil bool) func(*run) {
	return func(r *run) {
		p := r.blockedHolder(r.lease(30*time.Second), r.lease(17*time.Second), gil)
		// A renewal that was already in flight is not late, so another attempt is allowed.
		r.require(len(p.warnings()) > 0, staged, "no warning of the late renewal")
	}
}

// renewsWhileBlocked is for a library that renews without the application's event loop.
func renewsWhileBlocked(r *run) {
	r.blockedHolder(r.lease(15*time.Second), r.lease(20*time.Second), false)
}

func (r *run) blockedHolder(ttl, blocked time.Duration, gil bool) *process {
	a := r.start(r.library).actor("holder", ttl)
	h := a.acquire(theLock)
	renewals := a.proxy.Seen(renewedAnswer)
	unblock := h.block(gil)
	r.sleep(blocked)
	unblock()
	r.until(leaseKept, func() string {
		h.requireHeld()
		return unless(a.proxy.Seen(renewedAnswer) > renewals, "the holder does not renew")
	})
	h.finish()
	return a.process
}

// fork lets a child leave the lock's block and exit. The parent must keep its lock.
func fork(r *run) {
	a := r.start(r.library).actor("parent", r.lease(12*time.Second))
	h := a.acquire(theLock)
	r.require(!h.send("fork").ok().Held, safeLeases, "the child says that it holds its parent's lock")
	holders, _ := r.labels("lock")
	if !slices.Contains(holders, a.name) {
		r.rival().acquire(theLock) // an overlap, unless the parent knows of its loss
	}
	h.untilRenewed(1)
	h.finish()
}

// suspend shows the client what a machine shows after an hour of sleep: the wall clock and
// CLOCK_BOOTTIME have jumped, the monotonic clocks have not, and the server has moved on.
func suspend(r *run) {
	slept := filepath.Join(r.tempDir(), "slept")
	a := r.start(r.library, "LD_PRELOAD="+r.suspendShim, "SUSPEND_FILE="+slept).actor("holder", forever)
	rival := r.rival()
	h := a.acquire(theLock)
	signal := h.send("lost")
	a.inject(proxy.Partition)
	a.process.pause()
	r.revoke(h, client.RevokeNow())
	next := rival.acquire(theLock)
	r.must(harness, os.WriteFile(slept, nil, 0o600))
	question := h.send("held")
	a.process.resume()
	r.require(!h.record(question.sent, question.ok().Held), safeLeases, "the lock is held after the sleep")
	a.heal()
	h.requireLost(signal)
	next.finish()
}

// longWait queues for more than two leases. The waiter must keep its place, and get a whole lease.
func longWait(r *run) {
	ttl := r.lease(10 * time.Second)
	p := r.join(r.library)
	blocker := p.actor("blocker", forever).acquire(theLock)
	first, second := p.actor("first", ttl).enqueue(theLock), p.actor("second", forever).enqueue(theLock)
	r.sleep(ttl * 5 / 2)
	_, waiters := r.labels("lock")
	r.require(slices.Equal(waiters, []string{first.actor.name, second.actor.name}), leaseKept, "the queue is %q", waiters)
	blocker.release()
	h := first.granted()
	h.untilRenewed(1)
	h.finish()
	second.granted().finish()
}
