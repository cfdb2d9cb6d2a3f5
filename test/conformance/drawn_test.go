package conformance

// The scenario of this file draws its faults and its calls from a seed.

import (
	"math/rand/v2"
	"slices"
	"time"

	"dlm/test/conformance/protocol"
	"dlm/test/conformance/proxy"
)

const drawnNeeds = hasWaits | hasCancel | hasShared | hasSemaphores | hasHoldLimits | hasMinimumHolds

// maxDrawnRounds ends the scenario if the proxy injects nothing.
const maxDrawnRounds = 50

// drawn lets two clients of each runtime compete for a read-write lock and a semaphore, while
// faults hit one message in six. Locks may be lost, but no guarantee may break. Beside them, each
// library that manages sessions has a client whose faults must cost it nothing.
func drawn(seed uint64) func(*run) {
	return func(r *run) {
		var workers []*actor
		var scripts []func()
		for _, l := range r.runtimes() {
			p := r.start(l)
			canceller, worker := p.actor("canceller", r.lease(shortLease)), p.actor("worker", r.lease(shortLease))
			workers = append(workers, canceller, worker)
			mayCancel := !slices.Contains(green, l.name) // a signal interrupts whichever greenlet runs
			scripts = append(scripts, func() { canceller.drawnRounds(seed, mayCancel) }, func() { worker.drawnRounds(seed, false) })
			if l.has(managesSessions) {
				scripts = append(scripts, func() { p.drawnService(seed) })
			}
			if r.releasesAfterWrites(l) {
				scripts = append(scripts, func() { p.drawnLastWrites(seed) })
			}
			if r.abandonsSafely(l) {
				scripts = append(scripts, func() { p.drawnTimeouts(seed) })
			}
			if l.has(hasPools | hasNamedSlots) {
				scripts = append(scripts, func() { p.drawnMarks(seed) })
			}
			if r.hasCalls(l) {
				scripts = append(scripts, func() { p.drawnCalls(seed) })
			}
		}
		together(r, scripts, func(script func()) { script() })
		r.require(slices.ContainsFunc(workers, func(a *actor) bool { return a.proxy.Injected() > 0 }), staged, "no fault was drawn")
	}
}

// drawnRounds plays three rounds under faults. Except in Go, a client that cancels none plays them all at
// once, so that they share batches and sessions. Meanwhile it holds a lock of its own: a session that
// is closed for being idle would hide what the client has left in it.
func (a *actor) drawnRounds(seed uint64, mayCancel bool) {
	r, name := a.run, a.name[len(a.run.prefix):]
	anchor := a.acquire(request{Lock: name + "/anchor"})
	faults := proxy.Faults
	if seed%4 == 0 {
		faults = a.process.library.faults()
	}
	a.inject(proxy.Drawn(seed, name, faults, 6, shortLease/2))
	round := func(number int) { a.drawnRound(proxy.Source(seed, name, number), mayCancel) }
	if mayCancel || !a.process.library.has(managesSessions) {
		for number := range 3 {
			round(number)
		}
	} else {
		together(r, []int{0, 1, 2}, round)
	}
	// Three short rounds have so few messages that some seeds hit none of them.
	for number := 3; number < maxDrawnRounds && a.proxy.Injected() == 0; number++ {
		round(number)
	}
	// Once the faults are over, everybody gets a turn.
	a.proxy.SetRule(nil)
	r.until(noOrphans, func() string {
		holders, waiters := r.labels("lock")
		sharers, others := r.labels("pool")
		return unless(!slices.Contains(slices.Concat(holders, waiters, sharers, others), a.name), "%s has left an acquire behind", a.name)
	})
	anchor.send("release").expect("", protocol.Lost)
	a.acquire(request{Lock: name}).finish()
}

func (a *actor) drawnRound(source *rand.Rand, mayCancel bool) {
	// All is drawn first, so that an outcome does not change the later rounds.
	asked := []request{theLock, theLock, {Lock: "lock", Shared: true}, {Lock: "pool", Permits: 3, Weight: 2}, {Lock: "pool", Permits: 3}}[source.IntN(5)]
	asked.Wait = []*float64{nil, nil, new(1.0), try}[source.IntN(4)]
	asked.Cancellable = source.IntN(2) == 0 && mayCancel
	pause, appends := time.Duration(source.Int64N(int64(200*time.Millisecond))), source.IntN(3)
	asked.AtLeast = []float64{0, 0, 0.2, 0.6}[source.IntN(4)]
	asked.Background = source.IntN(2) == 0 && a.run.releasesInBackground(a.process.library)
	again := source.IntN(2) == 0 && asked.Background
	waitAgain := []*float64{nil, try}[source.IntN(2)]

	at := a.ask(asked)
	if asked.Cancellable {
		a.run.sleep(pause)
		at.cancel()
	}
	h := at.outcome("", protocol.Busy, protocol.Cancelled, protocol.Lost, protocol.Unavailable)
	if h == nil {
		return
	}
	for range appends {
		if h.grant.exclusive() {
			h.append("", protocol.Lost, protocol.Unavailable)
		}
	}
	a.run.sleep(pause)
	h.held()
	if again {
		asked.Wait, asked.Cancellable = waitAgain, false
		at = h.releaseAndAsk(asked)
		h.ending.expect("", protocol.Lost)
		if h = at.outcome("", protocol.Busy, protocol.Lost, protocol.Unavailable); h == nil {
			return
		}
		h.held()
	}
	h.send("release").expect("", protocol.Lost)
}

// drawnService plays a process that holds one lock throughout, and runs jobs under others. A quorum is
// always within its reach, so it must lose no lock, and the locks of its jobs must become free.
func (p *process) drawnService(seed uint64) {
	r, source := p.run, proxy.Source(seed, "service") // the same for each library
	members, ttl := len(r.cluster.Addresses), r.lease(serviceLease)
	var a *actor
	if source.IntN(3) > 0 {
		a = p.actorBehind(proxy.Streaks(seed, "balancer", members, 3), "service", ttl)
	} else {
		a = p.actor("service", ttl)
	}
	name := p.library.name + "/service/"
	anchor := a.acquire(request{Lock: name + "anchor"})

	resume := func() {}
	if source.IntN(2) == 0 {
		resume = a.proxy.Freeze(source.IntN(members))
	} else {
		hit := []proxy.Kind{proxy.Acquire, proxy.Renew, proxy.Close, proxy.Close}[source.IntN(4)]
		faults := proxy.HTTPFaults
		if !p.library.has(speaksHTTP) {
			faults = []proxy.Fault{proxy.Cut, proxy.Refuse}
		}
		a.inject(proxy.Only(hit, proxy.Spaced(proxy.Drawn(seed, "service", faults, 2, 1))))
	}
	jobs := []string{name + "0", name + "1", name + "2", name + "3"}
	background := proxy.Source(seed, "background") // apart, so that the option changes no other draw
	for _, job := range jobs {
		a.drawnJob(source, job, background.IntN(2) == 0 && r.releasesInBackground(p.library))
	}
	anchor.requireKept(4)
	resume()
	a.settle()
	anchor.requireNoOrphans(jobs...)
	anchor.finish()
	if source.IntN(4) == 0 && p.library.has(hasElections|warnsLeaders) {
		p.loseBesideLivingLock(name)
	}
}

// drawnJob takes a lock, and releases it or leaves it to its hold limit. The release may have it kept.
func (a *actor) drawnJob(source *rand.Rand, lock string, background bool) {
	asked := []request{{}, {Shared: true}, {Permits: 2}, {HoldLimit: a.ttl.Seconds() / 2}, {AtLeast: a.ttl.Seconds() / 2}}[source.IntN(5)]
	asked.Lock, asked.Background = lock, background
	if asked.HoldLimit > 0 {
		a.ask(asked).outcome("", protocol.Lost) // the limit can pass before the grant arrives
		return
	}
	got := a.acquire(asked).send("release").expect("", protocol.Lost)
	a.run.require(got.Error == "", noLoss, "%s: %s", a.name, got.Message)
}
