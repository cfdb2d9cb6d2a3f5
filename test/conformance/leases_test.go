package conformance

// The scenarios of this file check how a client computes its leases and hold limits (R1, R2, R6).
// They ask only after a lease must have ended, so a delay can hide a bug, but cannot fail a right client.

import (
	"maps"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"google.golang.org/protobuf/proto"

	dlmv1 "dlm/api/dlm/v1"
	"dlm/test/conformance/protocol"
	"dlm/test/conformance/proxy"
)

// moment is how long a scenario gives a client to do something wrong.
const moment = 300 * time.Millisecond

var dropped = proxy.Fate{Fault: proxy.Drop}

// withoutAnswers lets requests take effect, and the client reconnect, but tells it no outcome.
func withoutAnswers(m proxy.Message) proxy.Fate {
	if m.Answer && m.Kind != proxy.Other {
		return dropped
	}
	return proxy.Fate{}
}

// concurrently runs the cases of a scenario, each under its name.
func (r *run) concurrently(cases map[string]func(name string)) {
	together(r, slices.Sorted(maps.Keys(cases)), func(name string) { cases[name](name) })
}

// yieldTo waits until a rival has the lock, which checks G2, and then ends the faults and both holds.
func (h *hold) yieldTo(rival *actor) {
	next := rival.acquire(request{Lock: h.lock})
	h.actor.heal()
	h.send("release").expect(protocol.Lost)
	next.release()
}

// driftBound lets clock rates differ by half. The server's clock is no faster for that, so no rival could
// show a lease that is too long. The runner computes its latest end instead.
func driftBound(r *run) {
	const ppm = 500_000
	r.ownCluster(clusterSpec{program: r.server, size: 1})
	r.must(harness, r.cluster.admin.SetLimits(r.ctx, &dlmv1.Limits{DriftPpm: ppm}))
	p, granted := r.join(r.library), r.lease(9*time.Second)
	usable := granted / (1e6 + ppm) * 1e6
	if !r.library.has(hasRawClock) {
		usable = usable * 9 / 10
	}
	requireEnd := func(h *hold) {
		h.actor.inject(proxy.Partition)
		r.sleep(usable + granted/200) // for rounding, and for the rate of the runner's own clock
		r.require(!h.held(), safeLeases, "%s counts on more than %v of %v, with a drift bound of %d ppm", h.actor.name, usable, granted, ppm)
		h.actor.heal()
		h.send("release").expect(protocol.Lost)
	}
	cases := map[string]func(string){
		"opened": func(name string) { requireEnd(p.actor(name, granted).acquire(request{Lock: name})) },
		"renewed": func(name string) {
			h := p.actor(name, granted).acquire(request{Lock: name})
			h.untilRenewed(1)
			requireEnd(h)
		},
	}
	if r.library.has(hasHoldLimits) {
		cases["limited"] = func(name string) {
			requireEnd(p.actor(name, forever).acquire(request{Lock: name, HoldLimit: granted.Seconds()}))
		}
	}
	if r.library.has(hasHoldLimits | hasExtend) {
		cases["extended"] = func(name string) {
			h := p.actor(name, forever).acquire(request{Lock: name, HoldLimit: forever.Seconds()})
			h.extend(granted).ok()
			requireEnd(h)
		}
	}
	r.concurrently(cases)
}

// lateLimit delays the answers that tell a hold limit. The limit began before they were sent.
func lateLimit(r *run) {
	const delay = 1200 * time.Millisecond
	p, rival, limit := r.join(r.library), r.rival(), r.lease(5*time.Second)
	slowly := func(m proxy.Message) proxy.Fate {
		if m.OK && m.Kind != proxy.Open {
			return proxy.Fate{Fault: proxy.Delay, After: delay}
		}
		return proxy.Fate{}
	}
	cases := map[string]func(string){"granted": func(name string) {
		a := p.actor(name, forever)
		a.inject(slowly)
		h := a.acquire(request{Lock: name, HoldLimit: limit.Seconds()})
		a.inject(proxy.Partition)
		h.yieldTo(rival)
	}}
	if r.library.has(hasExtend) {
		cases["extended"] = func(name string) {
			a := p.actor(name, forever)
			h := a.acquire(request{Lock: name, HoldLimit: forever.Seconds()})
			a.inject(slowly)
			h.extend(limit).ok()
			a.inject(proxy.Partition)
			h.yieldTo(rival)
		}
	}
	r.concurrently(cases)
}

// falseSamples gives a holder answers that would stretch its lease if they were clock samples.
func falseSamples(r *run) {
	p, rival := r.join(r.library), r.rival()
	play := func(name string, isMeant func(*dlmv1.Request) bool, reason dlmv1.Reason) {
		a := p.actor(name, r.lease(6*time.Second))
		var opened *dlmv1.Answer
		var misleading, misled atomic.Bool
		a.tap(func(m proxy.Message, c proxy.Content) proxy.Fate {
			switch {
			case opened == nil && m == keyedAnswer:
				opened = proto.CloneOf(c.Answer) // it has the session's oldest stamp
				opened.Reason = reason
			case !misleading.Load():
			case isMeant(c.Request):
				misled.Store(true)
				return proxy.Fate{Fault: proxy.Refuse, Answer: opened}
			case c.Hello == nil:
				return dropped
			}
			return proxy.Fate{}
		})
		h := a.acquire(request{Lock: name})
		misleading.Store(true)
		r.sleep(a.ttl / 3)
		a.proxy.Disconnect()
		h.yieldTo(rival)
		r.require(misled.Load(), staged, "%s sent nothing to answer", a.name)
	}
	r.concurrently(map[string]func(string){
		"attach":  func(name string) { play(name, isAttach, dlmv1.Reason_REASON_OK) },
		"failure": func(name string) { play(name, isKeepAlive, dlmv1.Reason_REASON_DENIED) },
	})
}

func isAttach(r *dlmv1.Request) bool    { return r.GetAttach() != nil }
func isKeepAlive(r *dlmv1.Request) bool { return r.GetKeepAlive() != nil }

// finalLoss withholds all answers until the lease has ended. The session lives on, but the
// answers must not bring the hold back, and the lock must become free although nobody releases it.
func finalLoss(r *run) {
	a, late := r.join(r.library).actor("holder", r.lease(shortLease)), make(chan struct{})
	h := a.acquire(theLock)
	a.inject(func(m proxy.Message) proxy.Fate {
		if m.OK {
			return proxy.Fate{Fault: proxy.Delay, Until: late}
		}
		return proxy.Fate{}
	})
	h.send("lost").ok()
	a.proxy.SetRule(nil)
	close(late)
	r.sleep(moment)
	r.require(!h.held(), result, "%s holds its lock again after the loss", a.name)
	if r.library.has(managesSessions) {
		h.requireTaken(leaseKept)
	}
	h.yieldTo(r.rival())
}

// crossedExtends calls a second extension while a message of the first is delayed. If both are sent, the
// server ends up with the short limit, and the last answer that the client sees has the long one.
func crossedExtends(r *run) {
	p, short := r.join(r.library), r.lease(2*time.Second)
	play := func(name string, delayAnswer bool, first, second time.Duration) {
		a, late := p.actor(name, forever), make(chan struct{})
		h := a.acquire(request{Lock: name, HoldLimit: forever.Seconds()})
		delayed := false
		a.inject(func(m proxy.Message) proxy.Fate {
			if delayed || m.Kind == proxy.Other || m.Answer != delayAnswer {
				return proxy.Fate{}
			}
			delayed = true
			return proxy.Fate{Fault: proxy.Delay, Until: late}
		})
		calls := []*call{h.extend(first)}
		a.untilInjected(1)
		calls = append(calls, h.extend(second))
		r.sleep(moment)
		a.inject(withoutAnswers) // the delayed message has passed this point
		close(late)
		r.sleep(short + moment)
		h.requireNoFalseClaim()
		a.heal()
		together(r, calls, func(c *call) { c.expect("", protocol.Lost) })
		h.send("release").expect("", protocol.Lost)
	}
	r.concurrently(map[string]func(string){
		"late-request": func(name string) { play(name, false, short, forever) },
		"late-answer":  func(name string) { play(name, true, forever, short) },
	})
}

// requireNoFalseClaim checks that the client does not claim a hold after the server has ended a part of it.
func (h *hold) requireNoFalseClaim() {
	a, r := h.actor, h.actor.run
	for _, lock := range h.locks() {
		holders, _ := r.labels(strings.TrimPrefix(lock, r.prefix))
		r.require(slices.Contains(holders, a.name) || !h.held(), safeLeases, "%s claims %q, which the server has taken from it", a.name, lock)
	}
}

// severalExtended outlives the first hold limit of a group, each of whose locks needs its own extension.
func severalExtended(r *run) {
	a, limit := r.join(r.library).actor("holder", forever), r.lease(3*time.Second)
	asked := group("a", "b", "c")
	asked.HoldLimit = limit.Seconds()
	h := a.acquire(asked)
	h.extend(forever).ok()
	a.inject(withoutNotices)
	r.sleep(limit + moment)
	h.requireNoFalseClaim()
	h.requireHeld()
	h.release()
}
