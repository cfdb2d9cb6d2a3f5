package conformance

// The scenarios of this file end holds in the ways that a server cannot tell apart by itself.

import (
	"io"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"time"

	"dlm/test/conformance/protocol"
	"dlm/test/conformance/proxy"
	"dlm/test/kit/rig"
)

// countedServer replaces the shared cluster with one server. The returned function checks its metric.
func (r *run) countedServer() (requireLosses func(want int)) {
	admin, err := rig.FreeAddresses(1)
	r.must(harness, err)
	r.ownCluster(clusterSpec{program: r.server, size: 1, flags: []string{"--admin", admin[0]}})
	return func(want int) {
		r.until(truthful, func() string {
			got := r.sumOfMetric(admin[0], "dlm_holds_lost_total")
			r.require(got <= want, truthful, "the metric counts %d losses, want %d", got, want)
			return unless(got == want, "the metric counts %d losses, want %d", got, want)
		})
	}
}

func (r *run) sumOfMetric(admin, name string) (sum int) {
	response, err := (&http.Client{Timeout: patience}).Get("http://" + admin + "/metrics")
	r.must(harness, err)
	defer response.Body.Close()
	text, err := io.ReadAll(response.Body)
	r.must(harness, err)
	for line := range strings.Lines(string(text)) {
		if fields := strings.Fields(line); strings.HasPrefix(line, name) {
			value, err := strconv.Atoi(fields[len(fields)-1])
			r.must(harness, err)
			sum += value
		}
	}
	return sum
}

// outage stops the server for longer than a lease. Its restart renews the session, so only the client
// can know that it has lost three locks, and that it had finished with another.
func outage(r *run) {
	requireLosses := r.countedServer()
	a := r.join(r.library).actor("holder", r.lease(6*time.Second))
	done := a.acquire(request{Lock: "done"})
	lost := []*hold{
		a.acquire(r.library.orPlain(request{Lock: "leader", Lead: "here"})),
		a.acquire(r.library.orPlain(request{Lock: "scheduled", AtLeast: forever.Seconds() / 2})),
		a.acquire(r.library.orPlain(request{Lock: "delayed", LockDelay: 0.1})),
	}
	r.must(harness, r.cluster.Kill(0))
	finishing := done.send("release")
	together(r, lost, func(h *hold) { h.send("lost").ok() })
	var releases []*call
	for _, h := range lost {
		releases = append(releases, h.send("release"))
	}
	r.must(harness, r.cluster.Start(0))
	finishing.expect("", protocol.Lost) // Go waits for the answer, until its lease is over
	together(r, releases, func(c *call) { c.expect(protocol.Lost) })

	r.untilNoSessions()
	for _, record := range r.records() {
		r.require(!isLoss(record) || record.GetGivenUp(), staged, "the session expired before the client was back: %v", record)
	}
	r.untilNoLocks("")
	r.checkHistory()
	r.require(!isLoss(r.records()[done.grant.token]), truthful, "a job that has finished counts as a loss")
	requireLosses(len(lost))
}

// untilNoSessions is for a cluster that the run has to itself.
func (r *run) untilNoSessions() {
	r.until(noOrphans, func() string {
		ctx, cancel := r.bounded(harness)
		defer cancel()
		for s, err := range r.cluster.admin.Sessions(ctx) {
			r.must(harness, err)
			return "a session remains: " + s.String()
		}
		return ""
	})
}

// crash kills the actor's process, which the run must have started.
func (a *actor) crash() {
	a.process.stalled.Store(true)
	a.process.kill()
	r := a.run
	r.mu.Lock()
	defer r.mu.Unlock()
	r.actors = slices.DeleteFunc(r.actors, func(other *actor) bool { return other == a })
}

// atLeastAfterExit finishes a job whose minimum hold time outlasts its process, its session and every
// wait. So the rival gets the lock only if a revocation frees it at once. None of that is a loss.
func atLeastAfterExit(r *run) {
	requireLosses := r.countedServer()
	a := r.start(r.library).actor("job", r.lease(shortLease))
	h := a.acquire(request{Lock: "lock", AtLeast: forever.Seconds() / 2})
	h.release()
	a.crash()
	r.untilNoSessions()
	r.require(!isLoss(r.records()[h.grant.token]), truthful, "a job that has finished counts as a loss")
	waiter := r.rival().enqueue(theLock)
	r.revoke(h)
	waiter.granted().finish()
	requireLosses(0)
}

// atLeastAfterCrash kills a holder whose minimum hold time is longer than its TTL.
func atLeastAfterCrash(r *run) {
	a, rival := r.start(r.library).actor("job", r.lease(shortLease)), r.rival()
	least, before := 2*a.ttl, time.Now()
	a.acquire(request{Lock: "lock", AtLeast: least.Seconds()})
	a.crash()
	next := rival.acquire(theLock)
	kept := next.grant.reported.Sub(before)
	r.require(kept >= least, result, "a minimum hold time of %v ended after %v", least, kept)
	next.finish()
}

// lockDelay cuts a holder off. Its lock must stay unavailable for the lease and then for the delay.
func lockDelay(r *run) {
	const delay = 2 * time.Second
	a, rival := r.join(r.library).actor("holder", r.lease(shortLease)), r.rival()
	before := time.Now()
	h := a.acquire(request{Lock: "lock", LockDelay: delay.Seconds()})
	a.inject(proxy.Partition)
	next := rival.acquire(theLock)
	kept := next.grant.reported.Sub(before)
	r.require(kept >= a.ttl+delay, result, "a TTL of %v and a lock-delay of %v ended after %v", a.ttl, delay, kept)
	a.heal()
	h.send("release").expect(protocol.Lost)
	next.release()
}

// earlyLoss releases a lock between the notice of its hold limit and the limit itself.
func earlyLoss(r *run) {
	a := r.join(r.library).actor("holder", forever)
	h := a.acquire(request{Lock: "lock", HoldLimit: r.lease(3 * time.Second).Seconds()})
	h.send("lost").ok()
	h.send("release").expect(protocol.Lost)
}

// earlyNotice withholds renewals until a leader is told to stop. It resigns while its session lasts.
func earlyNotice(r *run) {
	a, late := r.join(r.library).actor("leader", r.lease(shortLease)), make(chan struct{})
	h := a.acquire(r.library.orPlain(request{Lock: "lock", Lead: "here"}))
	a.inject(proxy.Every(proxy.Message{Kind: proxy.Renew}, proxy.Fate{Fault: proxy.Delay, Until: late}))
	h.send("lost").ok()
	a.proxy.SetRule(nil)
	close(late)
	h.send("release").expect(protocol.Lost)
}
