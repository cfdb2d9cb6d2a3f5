package conformance

// The scenarios of this file use each feature, mostly without faults.

import (
	"fmt"
	"slices"
	"time"

	"dlm/client"
	"dlm/test/conformance/protocol"
	"dlm/test/conformance/proxy"
)

type request = protocol.Request

var (
	theLock = request{Lock: "lock"}
	try     = new(0.0)
)

// actors creates n clients whose leases do not expire.
func (p *process) actors(n int) (all []*actor) {
	for i := range n {
		all = append(all, p.actor(fmt.Sprint(i), forever))
	}
	return all
}

// exclusiveLock asks for a held lock with a try, a short wait and a long one.
func exclusiveLock(r *run) {
	a := r.join(r.library).actors(2)
	first := a[0].acquire(request{Lock: "lock", Wait: try})
	a[1].requireBusy(request{Lock: "lock", Wait: try})
	waited := a[1].requireBusy(request{Lock: "lock", Wait: new(0.3)})
	r.require(waited > 250*time.Millisecond, result, "a wait of 300 ms ended after %v", waited)
	waiter := a[1].enqueue(request{Lock: "lock", Wait: new(forever.Seconds())})
	first.finish()
	waiter.granted().finish()
	a[0].acquire(request{Lock: "a b/c%2Fd?e#f;g+ü/acquire"}).finish() // must survive a URL
}

// sharedLock queues a writer behind two readers. A later reader must not overtake it.
func sharedLock(r *run) {
	a := r.join(r.library).actors(4)
	shared := request{Lock: "lock", Shared: true}
	one, two := a[0].acquire(shared), a[1].acquire(shared)
	writer := a[2].enqueue(theLock)
	a[3].requireBusy(request{Lock: "lock", Shared: true, Wait: try})
	reader := a[3].enqueue(shared)
	one.release()
	two.requireHeld()
	two.release()
	writer.granted().finish()
	reader.granted().release()
}

// semaphore fills three permits with unequal weights, and frees enough for a waiter.
func semaphore(r *run) {
	a := r.join(r.library).actors(3)
	heavy := a[0].acquire(request{Lock: "lock", Permits: 3, Weight: 2})
	light := a[1].acquire(request{Lock: "lock", Permits: 3})
	a[2].requireBusy(request{Lock: "lock", Permits: 3, Wait: try})
	waiter := a[2].enqueue(request{Lock: "lock", Permits: 3, Weight: 2})
	heavy.release()
	last := waiter.granted()
	light.requireHeld()
	light.release()
	last.release()
}

// slots leaves gaps in a semaphore, which a waiter must fill.
func slots(r *run) {
	a := r.join(r.library).actors(4)
	take := func(weight uint64) request { return request{Lock: "lock", Permits: 5, Weight: weight} }
	first := a[0].acquire(take(1)).requireSlots(0)
	second := a[1].acquire(take(2)).requireSlots(1, 2)
	third := a[2].acquire(take(1)).requireSlots(3)
	waiter := a[3].enqueue(take(2))
	first.release()
	last := waiter.granted().requireSlots(0, 4)
	second.release()
	a[0].acquire(take(1)).requireSlots(1).release()
	third.requireSlots(3).release()
	last.release()
}

func (h *hold) requireSlots(want ...uint64) *hold {
	got := h.send("slots").ok().Slots
	h.actor.run.require(slices.Equal(got, want), result, "%s has the slots %v, want %v", h.actor.name, got, want)
	return h
}

// atLeast lets a holder wait for longer than its minimum hold time, which must count from the
// grant. The grant follows the blocker's release, so no delay can make the time look too short.
func atLeast(r *run) {
	const least = time.Second
	a := r.join(r.library).actors(3)
	blocker := a[0].acquire(theLock)
	waiter := a[1].enqueue(request{Lock: "lock", AtLeast: least.Seconds()})
	next := a[2].enqueue(theLock)
	r.sleep(least)
	before := time.Now()
	blocker.release()
	waiter.granted().release()
	h := next.granted()
	kept := h.grant.reported.Sub(before)
	r.require(kept >= least, result, "a minimum hold time of %v ended after %v", least, kept)
	h.release()
}

// atLeastAfterClose has a minimum hold time that outlasts every wait. So a release or a close that
// waits for it never ends, and the lock is free only if the library has not had it kept.
func atLeastAfterClose(r *run) {
	a, rival := r.join(r.library).actor("holder", forever), r.rival()
	kept, other := a.acquire(request{Lock: "lock", AtLeast: forever.Seconds() / 2}), a.acquire(request{Lock: "other"})
	observer := a.process.actor("observer", forever).observe("lock")
	observer.until(kept)
	kept.send("release").ok()
	observer.until(nil) // nobody works under it
	a.requireBusy(request{Lock: "lock", Wait: try})
	other.release()
	a.close()
	rival.requireBusy(request{Lock: "lock", Wait: try})
	r.revoke(kept)
}

// queueOrder breaks the waiters' connections, last to first. Each must keep its place.
func queueOrder(r *run) {
	a := r.join(r.library).actors(4)
	holder := a[0].acquire(theLock)
	var queue []*attempt
	for _, waiter := range a[1:] {
		queue = append(queue, waiter.enqueue(theLock))
	}
	for _, waiter := range slices.Backward(a[1:]) {
		sent := waiter.proxy.Seen(acquireRequest)
		waiter.proxy.Disconnect()
		r.until(progress, func() string {
			_, waiters := r.labels("lock")
			return unless(waiter.proxy.Seen(acquireRequest) > sent && slices.Contains(waiters, waiter.name), "%s does not ask again", waiter.name)
		})
	}
	holder.release()
	r.serve(queue)
}

// serve lets each waiter have its turn, and checks that the turns came in the order of the queue.
func (r *run) serve(queue []*attempt) {
	holds := make([]*hold, len(queue))
	together(r, queue, func(at *attempt) {
		h := at.granted()
		holds[slices.Index(queue, at)] = h
		h.finish()
	})
	r.mu.Lock()
	defer r.mu.Unlock()
	if err := judgeOrder(grantsOf(holds)); err != nil {
		panic(err)
	}
}

// election changes the leader while an observer is cut off.
func election(r *run) {
	a := r.join(r.library).actors(3)
	observer := a[2].observe("lock")
	observer.until(nil)
	first := a[0].acquire(request{Lock: "lock", Lead: "first:80"})
	observer.until(first)
	candidate := a[1].enqueue(request{Lock: "lock", Lead: "zweiter:80 ü"})

	// The observer must catch up with a change that it missed.
	a[2].inject(proxy.Partition)
	a[2].proxy.Disconnect()
	first.finish()
	second := candidate.granted()
	a[2].heal()
	observer.until(second)
	second.finish()
	observer.until(nil)
}

type observer struct {
	actor *actor
	id    int
	last  uint64 // the highest token so far
}

func (a *actor) observe(lock string) *observer {
	c := a.process.send(protocol.Command{Op: "observe", Client: a.id, Request: request{Lock: a.run.prefix + lock}})
	return &observer{actor: a, id: c.ok().ID}
}

// until waits until the observer names the leader, or none for nil.
func (o *observer) until(leader *hold) {
	r := o.actor.run
	var token uint64
	var value string
	if leader != nil {
		token, value = leader.grant.token, leader.grant.Lead
	}
	for {
		got := o.actor.process.send(protocol.Command{Op: "next", Observer: o.id}).ok()
		r.require(got.Token == 0 || got.Token >= o.last, fencing, "the observer went back from token %d to %d", o.last, got.Token)
		if o.last = max(o.last, got.Token); got.Token == token {
			r.require(got.Value == value, result, "the observer saw the value %q, want %q", got.Value, value)
			return
		}
	}
}

// revocation takes a lock from a holder that goes on renewing. The holder must learn of it before
// the next one is granted the lock.
func revocation(r *run) {
	a, rival := r.join(r.library).actor("holder", r.lease(6*time.Second)), r.rival()
	h := a.acquire(theLock)
	signal := h.send("lost")
	h.append("")
	waiter := rival.enqueue(theLock)
	r.revoke(h)
	next := waiter.granted()
	next.append("")
	h.requireLost(signal)
	next.finish()
}

// fencedAppend delays an append until another client has the lock.
func fencedAppend(r *run) {
	a, rival := r.join(r.library).actor("holder", forever), r.rival()
	h := a.acquire(theLock)
	h.append("")
	late := make(chan struct{})
	a.inject(proxy.Every(proxy.Message{Kind: proxy.Append}, proxy.Fate{Fault: proxy.Delay, Until: late}))
	together(r, []func(){
		func() { h.append(protocol.Lost) },
		func() {
			a.untilInjected(1)
			a.process.stalled.Store(true) // G2 does not cover a revocation that does not wait
			r.revoke(h, client.RevokeNow())
			rival.acquire(theLock).finish()
			close(late)
		},
	}, func(f func()) { f() })
	r.require(!h.held(), result, "the lock counts as held after the server refused its token")
	h.send("release").expect(protocol.Lost)
}

func (r *run) revoke(h *hold, options ...client.RevokeOption) {
	if r.inFake() {
		r.tellFake("revoke", h.grant.Lock)
		return
	}
	ctx, cancel := r.bounded(harness)
	defer cancel()
	_, err := r.cluster.admin.Revoke(ctx, h.grant.Lock, append(options, client.RevokeToken(h.grant.token))...)
	r.must(leaseKept, err)
}

// requireLost checks everything that follows a loss. The signal is a "lost" command from before it.
func (h *hold) requireLost(signal *call) {
	signal.ok()
	h.actor.run.require(!h.held(), result, "%s holds %q after the signal of its loss", h.actor.name, h.lock)
	h.append(protocol.Lost)
	h.send("release").expect(protocol.Lost)
}

// manyLocks holds 200 locks for several lease periods.
func manyLocks(r *run) {
	const locks, batch, mostThreads = 200, 20, 40
	ttl := r.lease(20 * time.Second)
	a := r.start(r.library).actor("holder", ttl)
	r.startsSlowly = true
	var holds []*hold
	for len(holds) < locks {
		var asked []*attempt
		for i := range batch {
			asked = append(asked, a.ask(request{Lock: fmt.Sprint(len(holds) + i)}))
		}
		for _, at := range asked {
			holds = append(holds, at.granted())
		}
	}
	r.underWay()
	period := 2 * ttl
	if *long {
		period = max(period, time.Minute)
	}
	for i, end := 0, time.Now().Add(period); time.Now().Before(end); i++ {
		r.sleep(time.Second)
		holds[i%locks].requireHeld() // to notice early if many are lost
		threads := a.process.threads()
		r.require(threads <= mostThreads, result, "%d threads for %d locks", threads, locks)
	}
	for some := range slices.Chunk(holds, batch) {
		together(r, some, func(h *hold) {
			h.requireHeld()
			h.release()
		})
	}
}
