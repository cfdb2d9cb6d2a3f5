package conformance

// The scenarios of this file break the network and the servers.

import (
	"fmt"
	"syscall"
	"time"

	"dlm/test/conformance/protocol"
	"dlm/test/conformance/proxy"
)

// eachFault gives each fault to the request and to the answer of a kind, with a client for each
// case. No single fault may cost a lock, or fail a call.
func eachFault(kind proxy.Kind) func(*run) {
	return func(r *run) { r.eachFault(kind) }
}

func (r *run) eachFault(kind proxy.Kind) {
	type cell struct {
		message proxy.Message
		fault   proxy.Fault
	}
	var cells []cell
	for _, fault := range proxy.Faults {
		cells = append(cells, cell{proxy.Message{Kind: kind}, fault}, cell{proxy.Message{Kind: kind, Answer: true, OK: true}, fault})
	}
	p := r.join(r.library)
	together(r, cells, func(c cell) {
		name := fmt.Sprintf("%s-%s-%s", c.fault, c.message.Kind, map[bool]string{false: "request", true: "answer"}[c.message.Answer])
		ttl := forever
		if c.message.Kind == proxy.Renew || c.message.Kind == proxy.Acquire {
			ttl = r.lease(20 * time.Second) // a renewal falls due, or a long poll ends, after a third of it
		}
		a := p.actor(name, ttl)
		a.inject(proxy.First(1, c.message, proxy.Fate{Fault: c.fault, After: 700 * time.Millisecond}))
		h := a.acquire(request{Lock: name + "/"})
		h.append("")
		if c.message.Kind == proxy.Renew {
			a.untilInjected(1)
			h.untilRenewed(1)
		}
		r.until(harness, func() string { return unless(a.proxy.Settled(), "%s has late requests", name) })
		h.finish()
		a.untilInjected(1)
		r.untilNoLocks(name + "/")
	})
}

// cancellation cancels an acquire at each point where that can cross something else.
func cancellation(r *run) {
	p, rival := r.start(r.library), r.rival()
	cancel := func(at *attempt) {
		at.cancel()
		at.outcome(protocol.Cancelled)
	}

	a := p.actor("queued", forever)
	blocker := rival.acquire(request{Lock: "queued"})
	cancel(a.enqueue(request{Lock: "queued", Cancellable: true}))
	blocker.release()
	r.untilNoLocks("")

	// The lock is granted, but the client gives up before it knows.
	a, late := p.actor("crossing", forever), make(chan struct{})
	a.inject(proxy.Every(grantAnswer, proxy.Fate{Fault: proxy.Delay, Until: late}))
	at := a.ask(request{Lock: "crossing", Cancellable: true})
	a.untilInjected(1)
	cancel(at)
	close(late)
	r.untilNoLocks("")

	// The cancellation reaches the server before its acquire.
	a, late = p.actor("overtaking", forever), make(chan struct{})
	a.inject(proxy.Every(acquireRequest, proxy.Fate{Fault: proxy.Delay, Until: late}))
	at = a.ask(request{Lock: "overtaking", Cancellable: true})
	a.untilInjected(1)
	cancel(at)
	r.until(noOrphans, func() string {
		return unless(a.proxy.Seen(proxy.Message{Kind: proxy.Close, Answer: true, OK: true}) > 0, "the server is not told")
	})
	close(late)

	// The cleanup fails at first, and has to go on after the caller has left.
	a = p.actor("unreachable", forever)
	blocker = rival.acquire(request{Lock: "unreachable"})
	at = a.enqueue(request{Lock: "unreachable", Cancellable: true})
	a.inject(proxy.Every(closeRequest, proxy.Fate{Fault: proxy.Cut}))
	cancel(at)
	blocker.release()
	a.untilInjected(3)
	a.heal()
}

// partition cuts a holder off until a rival has its lock.
func partition(r *run) {
	a, rival := r.join(r.library).actor("holder", r.lease(shortLease)), r.rival()
	h := a.acquire(theLock)
	signal := h.send("lost")
	a.inject(proxy.Partition)
	next := rival.acquire(theLock)
	next.append("")
	signal.ok() // without any help from the network
	a.heal()
	h.requireLost(signal.again())
	next.finish()
}

// lateRenewal delays the answer to a renewal, and then cuts the holder off. The lease that this
// answer describes began when the request was sent.
func lateRenewal(r *run) {
	ttl := r.lease(6 * time.Second)
	a, rival := r.join(r.library).actor("holder", ttl), r.rival()
	h := a.acquire(theLock)
	waiter := rival.enqueue(theLock)
	cutOff := false
	a.inject(func(m proxy.Message) proxy.Fate {
		switch {
		case cutOff:
			return proxy.Partition(m)
		case m == renewedAnswer:
			cutOff = true
			return proxy.Fate{Fault: proxy.Delay, After: ttl / 4}
		}
		return proxy.Fate{}
	})
	next := waiter.granted()
	a.heal()
	h.send("release").expect(protocol.Lost)
	next.finish()
	r.require(a.proxy.Injected() > 0, staged, "the holder never renewed")
}

// failover fails the leader under a holder and two waiters of each library. Nobody may lose a lock
// or a place in the queue.
func failover(signal syscall.Signal) func(*run) {
	return func(r *run) {
		r.startsSlowly = true
		r.ownCluster(clusterSpec{program: r.server, size: 3})
		type party struct {
			holder   *hold
			queue    []*attempt
			observer *observer // nil for a library without elections
		}
		leader, ttl := r.findLeader(), r.lease(20*time.Second)
		var parties []*party
		for _, l := range r.libraries {
			p, lock := r.join(l), l.orPlain(request{Lock: l.name, Lead: "here"})
			added := &party{
				holder: p.actorFor(r.membersFrom(leader), "holder", ttl).acquire(lock),
				queue: []*attempt{
					p.actorFor(r.membersFrom(leader), "direct", ttl).enqueue(lock),
					p.actorFor(r.membersFrom(leader+1), "forwarded", ttl).enqueue(lock),
				},
			}
			if l.has(hasElections) {
				added.observer = p.actorFor(r.membersFrom(leader), "observer", ttl).observe(l.name)
				added.observer.until(added.holder)
			}
			parties = append(parties, added)
		}
		r.underWay()
		r.require(r.findLeader() == leader, staged, "the leader changed by itself")
		r.logf("member %d: %v", leader+1, signal)
		r.must(harness, r.cluster.Signal(leader, signal))
		together(r, parties, func(p *party) {
			p.holder.append("")
			p.holder.untilRenewed(2)
			p.holder.finish()
			r.serve(p.queue)
			if p.observer != nil {
				p.observer.until(nil)
			}
		})
		if signal == syscall.SIGSTOP { // the requests in its buffers must do no harm now
			r.must(harness, r.cluster.Signal(leader, syscall.SIGCONT))
			r.findLeader()
		}
	}
}

// outageOnDemand has a fake play an outage, which fails new calls and ends no hold.
func outageOnDemand(r *run) {
	p := r.start(r.library) // the outage would affect other scenarios
	a := p.actors(2)
	h := a[0].acquire(theLock)
	p.send(protocol.Command{Op: "begin_outage"}).ok()
	a[1].ask(request{Lock: "other", Wait: try}).expect(protocol.Unavailable)
	h.requireHeld()
	p.send(protocol.Command{Op: "end_outage"}).ok()
	a[1].acquire(request{Lock: "other", Wait: try}).release()
	a[1].ask(request{Lock: "lock", Wait: try}).expect(protocol.Busy)
	h.release()
}
