package conformance

// The scenarios of this file look up locks, check tokens, extend hold limits and take several locks.

import (
	"slices"
	"time"

	"dlm/test/conformance/protocol"
	"dlm/test/conformance/proxy"
)

// hasCalls reports whether a library has the calls of this file and of files_test.go.
func (s *suite) hasCalls(l *library) bool {
	return l.has(hasAppends | hasGroups | hasExtend | hasFiles | hasLookups)
}

func (s *suite) withCalls(libraries []*library) []*library {
	return slices.DeleteFunc(slices.Clone(libraries), func(l *library) bool { return !s.hasCalls(l) })
}

func (a *actor) lookUp(lock string) *call {
	return a.process.send(protocol.Command{Op: "lookup", Client: a.id, Request: request{Lock: a.run.prefix + lock}})
}

func (a *actor) check(lock string, token uint64) *call {
	return a.process.send(protocol.Command{Op: "check", Client: a.id, Token: token, Request: request{Lock: a.run.prefix + lock}})
}

func (a *actor) requireCheck(lock string, token uint64, want bool) {
	got := a.check(lock, token).ok().Held
	a.run.require(got == want, result, "%s has checked token %d of %q: got %v", a.name, token, lock, got)
}

func (h *hold) extend(limit time.Duration) *call {
	return h.actor.process.send(protocol.Command{Op: "extend", Hold: h.id, Request: request{HoldLimit: limit.Seconds()}})
}

// lookupAndCheck looks up a lock's holders and waiters, and checks current and released tokens.
func lookupAndCheck(r *run) {
	const lock = "a b/c%2Fd?e#f;g+ü/check" // must survive a URL
	a := r.join(r.library).actors(4)
	asker := a[3]
	requireLabels := func(holders, waiters []string) {
		got := asker.lookUp(lock).ok()
		ok := slices.Equal(got.Holders, holders) && slices.Equal(got.Waiters, waiters)
		r.require(ok, result, "the lookup has %q and %q, want %q and %q", got.Holders, got.Waiters, holders, waiters)
	}
	requireLabels(nil, nil)
	one, two := a[0].acquire(request{Lock: lock, Shared: true}), a[1].acquire(request{Lock: lock, Shared: true})
	waiter := a[2].enqueue(request{Lock: lock})
	requireLabels([]string{a[0].name, a[1].name}, []string{a[2].name})
	asker.requireCheck(lock, one.grant.token, true)
	asker.requireCheck("other", one.grant.token, false)
	one.release()
	r.until(result, func() string { // the release may go on in the background
		return unless(!asker.check(lock, one.grant.token).ok().Held, "a released token is current")
	})
	asker.requireCheck(lock, two.grant.token, true)
	two.release()
	waiter.granted().release()
}

// extend outlives the first hold limit, and then shortens the second.
func extend(r *run) {
	limit := r.lease(2 * time.Second)
	a, rival := r.join(r.library).actor("holder", forever), r.rival()
	h := a.acquire(request{Lock: "lock", HoldLimit: limit.Seconds()})
	h.extend(forever).ok()
	signal, waiter := h.send("lost"), rival.enqueue(theLock)
	r.sleep(limit)
	r.require(h.held(), noLoss, "%s has lost its lock at a limit that it had extended", a.name)
	h.requireTaken(noLoss)
	h.extend(200*time.Millisecond).expect("", protocol.Lost)
	next := waiter.granted()
	signal.ok()
	h.extend(forever).expect(protocol.Lost)
	h.send("release").expect(protocol.Lost)
	next.finish()
}

func group(locks ...string) request { return request{Lock: locks[0], Also: locks[1:]} }

func (a *actor) requireNoHold(locks ...string) {
	for _, lock := range locks {
		holders, _ := a.run.labels(lock)
		a.run.require(!slices.Contains(holders, a.name), result, "%s holds %q without the other locks", a.name, lock)
	}
}

// severalLocks acquires three locks at once, of which one is taken. The client gets all or none.
func severalLocks(r *run) {
	a := r.join(r.library).actors(2)
	locks := []string{"c", "a", "b"}
	blocker, impatient := a[0].acquire(request{Lock: "b"}), group(locks...)
	for _, impatient.Wait = range []*float64{try, new(0.1)} {
		a[1].requireBusy(impatient)
	}
	_, waiters := r.labels("a")
	r.require(len(waiters) == 0, noOrphans, "%q still waits after its timeout", waiters)
	waiter := a[1].enqueue(group(locks...))
	a[1].requireNoHold(locks...)
	blocker.release()
	h := waiter.granted()
	for i, g := range h.grants() {
		a[0].requireCheck(locks[i], g.token, true)
		a[0].requireBusy(request{Lock: locks[i], Wait: try})
	}
	h.requireHeld()
	h.release()
	a[0].ask(group("a", "b", "a")).expect(protocol.Invalid)
}

// severalInAnyOrder would deadlock if a library took or queued the locks one by one.
func severalInAnyOrder(r *run) {
	a := r.join(r.library).actors(3)
	blocker := a[2].acquire(group("a", "b", "c"))
	queue := []*attempt{a[0].enqueue(group("a", "b")), a[1].enqueue(group("b", "a"))}
	queue = append(queue, a[0].ask(group("c", "b", "a")), a[0].ask(request{Lock: "b"}), a[1].ask(group("a", "c")))
	blocker.release()
	together(r, queue, func(at *attempt) {
		h := at.granted()
		h.requireHeld()
		h.release()
	})
}

// severalLoseOne revokes a lock other than the first. The work must stop, and leave no lock behind.
func severalLoseOne(r *run) {
	a, rival := r.join(r.library).actor("holder", r.lease(6*time.Second)), r.rival()
	anchor, h := a.acquire(request{Lock: "anchor"}), a.acquire(group("a", "b", "c"))
	signal, waiter := h.send("lost"), rival.enqueue(group("c", "b", "a"))
	r.revoke(&hold{grant: h.grants()[1]})
	signal.ok()
	r.require(!h.held(), result, "%s holds its locks after the loss of one", a.name)
	h.send("release").expect(protocol.Lost)
	waiter.granted().release()
	anchor.finish()
}

// severalCancelled cancels an acquire of three locks while it waits, and while its grant is in flight.
func severalCancelled(r *run) {
	a, rival := r.start(r.library).actor("holder", forever), r.rival()
	anchor := a.acquire(request{Lock: "anchor"}) // the end of an idle session would hide a leak
	asked := group("group/a", "group/b", "group/c")
	asked.Cancellable = true
	blocker := rival.acquire(request{Lock: "group/b"})
	at := a.enqueue(asked)
	at.cancel()
	at.outcome(protocol.Cancelled)
	blocker.release()
	r.untilNoLocks("group/")

	// The locks are granted, but the client gives up before it knows.
	late := make(chan struct{})
	a.inject(proxy.Every(grantAnswer, proxy.Fate{Fault: proxy.Delay, Until: late}))
	at = a.ask(asked)
	a.untilInjected(1)
	at.cancel()
	at.outcome(protocol.Cancelled)
	close(late)
	r.untilNoLocks("group/")
	anchor.finish()
}
