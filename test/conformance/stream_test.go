package conformance

// The scenarios of this file check rules of docs/protocol.md that the general scenarios do not reach.

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	dlmv1 "dlm/api/dlm/v1"
	"dlm/test/conformance/protocol"
	"dlm/test/conformance/proxy"
)

// lostNotice revokes a lock whose holder gets no notices. Only the answers that extend its lease tell it.
func lostNotice(r *run) {
	a, rival := r.join(r.library).actor("holder", r.lease(6*time.Second)), r.rival()
	anchor, h := a.acquire(request{Lock: "anchor"}), a.acquire(theLock)
	signal, waiter := h.send("lost"), rival.enqueue(theLock)
	a.inject(withoutNotices)
	r.revoke(h)
	a.untilInjected(1)
	next := waiter.granted()
	r.require(!h.held(), safeLeases, "%s has extended the lease of a revoked lock", a.name)
	h.requireLost(signal)
	next.finish()
	anchor.finish()
}

// overtakenGrant delays a grant until it has been revoked, and a rival has had the lock.
func overtakenGrant(r *run) { r.overtakeGrant(theLock) }

// overtakenGroup delays the grant of three locks until one of them has been revoked.
func overtakenGroup(r *run) { r.overtakeGrant(group("first", "lock", "last")) }

// overtakeGrant delays a grant until it has been revoked, and a rival has the lock. The client may fail,
// or queue again.
func (r *run) overtakeGrant(asked request) {
	a, rival, late := r.join(r.library).actor("waiter", r.lease(6*time.Second)), r.rival(), make(chan struct{})
	anchor := a.acquire(request{Lock: "anchor"})
	a.inject(proxy.Every(grantAnswer, proxy.Fate{Fault: proxy.Delay, Until: late}))
	at := a.ask(asked)
	a.untilInjected(1)
	_, err := r.cluster.admin.Revoke(r.ctx, r.prefix+theLock.Lock)
	r.must(leaseKept, err)
	rival.acquire(theLock).finish()
	a.proxy.SetRule(nil)
	close(late)
	if h := at.outcome("", protocol.Lost); h != nil {
		h.held()
		h.send("release").expect("", protocol.Lost)
	}
	anchor.finish()
}

// lastWrites releases a lock while its appends are delayed.
func lastWrites(r *run) {
	a := r.join(r.library).actor("job", forever)
	h := a.acquire(theLock)
	a.inject(proxy.Every(appendRequest, proxy.Fate{Fault: proxy.Delay, After: 300 * time.Millisecond}))
	h.releaseBehindAppends(8)
}

// unansweredExtend shortens a hold limit, and never learns that the server has done so.
func unansweredExtend(r *run) {
	a, rival := r.join(r.library).actor("holder", forever), r.rival()
	h := a.acquire(request{Lock: "lock", HoldLimit: forever.Seconds()})
	waiter := rival.enqueue(theLock)
	a.inject(withoutAnswers)
	extending := h.extend(300 * time.Millisecond)
	next := waiter.granted()
	a.heal()
	extending.expect("", protocol.Lost)
	h.send("release").expect(protocol.Lost)
	next.finish()
}

// repeatedGrant drops the answers to an acquire for half of its hold limit. The answer to a later copy
// still has the stamp of the first.
func repeatedGrant(r *run) {
	limit := r.lease(6 * time.Second)
	a, rival := r.join(r.library).actor("holder", forever), r.rival()
	a.inject(proxy.Every(grantAnswer, proxy.Fate{Fault: proxy.Drop}))
	at := a.ask(request{Lock: "lock", HoldLimit: limit.Seconds()})
	a.untilInjected(1)
	r.underWay()
	waiter := rival.enqueue(theLock)
	r.sleep(limit / 2)
	a.heal()
	h := at.granted()
	a.inject(proxy.Partition)
	next := waiter.granted()
	a.heal()
	h.send("release").expect(protocol.Lost)
	next.finish()
}

// fullWindow waits for more locks than a session's window has room for. The client must still renew and
// release, and get each lock, although its first waiter is by then several windows old.
func fullWindow(r *run) {
	const window = 16
	r.ownCluster(clusterSpec{program: r.server, size: 1})
	blockers := r.rival().askMany("taken/", 2*window, request{})
	blockers.granted()
	r.must(harness, r.cluster.admin.SetLimits(r.ctx, &dlmv1.Limits{Window: window}))
	a := r.join(r.library).actor("holder", r.lease(serviceLease))
	anchor, job := a.acquire(request{Lock: "anchor"}), a.acquire(request{Lock: "job"})
	blocker := r.rival().acquire(theLock)
	oldest := a.enqueue(theLock)
	for range window {
		a.acquire(request{Lock: "passing"}).finish()
	}
	waits := a.askMany("taken/", len(blockers), request{})
	anchor.requireKept(4)
	job.release()
	anchor.requireNoOrphans(job.lock)
	a.proxy.Disconnect()
	blocker.release()
	oldest.granted().release()
	blockers.release()
	waits.granted()
	waits.release()
	anchor.finish()
}

// otherCluster replaces the server with a new one at the same address, long before a lease ends.
func otherCluster(r *run) {
	r.ownCluster(clusterSpec{program: r.server, size: 1})
	a := r.join(r.library).actor("holder", forever)
	h := a.acquire(theLock)
	h.forgotten = true
	signal := h.send("lost")
	args := r.cluster.Command(0).Args
	r.must(harness, r.cluster.Kill(0))
	r.must(harness, os.RemoveAll(args[slices.Index(args, "--data")+1]))
	r.must(harness, r.cluster.Start(0))
	h.requireLost(signal)
	a.acquire(request{Lock: "later"}).finish()
}

// shortWait has waits that end before a request can leave. Each must get a free lock, as a try does.
func shortWait(r *run) {
	a := r.join(r.library).actor("client", forever)
	a.acquire(theLock).release()
	for _, wait := range []float64{1e-9, 1e-6, 1e-4} {
		a.acquire(request{Lock: fmt.Sprint(wait), Wait: &wait}).release()
	}
}

// clockJump asks right after a suspend, while the library's own thread still sleeps.
func clockJump(r *run) {
	slept := filepath.Join(r.tempDir(), "slept")
	a := r.start(r.library, "LD_PRELOAD="+r.suspendShim, "SUSPEND_FILE="+slept).actor("holder", forever)
	h := a.acquire(theLock)
	r.sleep(100 * time.Millisecond)
	r.must(harness, os.WriteFile(slept, nil, 0o600))
	r.require(!h.held(), safeLeases, "the lock is held after the sleep")
	h.requireLost(h.send("lost"))
}

// otherName reaches a server by a name that is neither the loopback's nor in its certificate. The client
// must send its token neither with TLS nor without.
func otherName(r *run) {
	e := &expiredHolder{run: r, tokenFile: filepath.Join(r.tempDir(), "token")}
	ca := e.startCluster()
	e.replaceToken("dlm", time.Now().Add(time.Hour))
	byName := strings.NewReplacer("127.0.0.1", "locks.test").Replace
	p := r.start(r.library, "LD_PRELOAD="+r.resolverShim, "OUTAGE_FILE="+filepath.Join(r.tempDir(), "never"))
	trust, token := "DLM_CA="+ca, "DLM_TOKEN_FILE="+e.tokenFile
	p.direct("by-address", trust, token).acquire(theLock).release()
	p.direct("by-name", trust, token, "DLM_SERVER="+byName(r.cluster.Addresses[0])).ask(theLock).expect(protocol.Refused)
	plaintext := map[string]string{"DLM_SERVER": byName(e.gateway.address), "DLM_TOKEN_FILE": e.tokenFile, "DLM_CA": ""}
	connected := p.send(protocol.Command{Op: "connect", Label: "plaintext", Env: plaintext}).expect("", protocol.Invalid, protocol.Refused)
	if connected.Error == "" { // the gateway would accept the token, so only the library can refuse
		a := &actor{run: r, process: p, id: connected.ID, ttl: forever}
		a.ask(theLock).expect(protocol.Invalid, protocol.Refused)
	}
}
